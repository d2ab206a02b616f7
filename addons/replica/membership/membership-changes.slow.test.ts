import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { RaftState } from '../../../raft/state.ts';
import { RequestKind } from '../peers/replica-protocol.ts';

async function startCluster(ids = ['a', 'b', 'c']) {
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  const [a] = replicas.replicas;
  if (a === undefined) throw new Error('expected a replica');
  const members = () => {
    const servers = a.node?.raft?.getConfiguration().configuration().servers ?? [];
    return servers.map(({ id }) => id);
  };
  return { replicas, a, members };
}

describe('join', () => {
  it('waits for the invited replica even when called before the initial voter is ready', async () => {
    const replicas = new SimulatedReplicas({ seed: 1, ids: ['a'], machine: () => new Register() });
    const a = replicas.get('a');
    replicas.start();
    await replicas.until('its node', () => (a.node?.raft ?? null) !== null);
    expect(a.isReady).toBe(false);
    const joining = replicas.call(a, (node) => node.membership.join('sim:b', 5000));
    await expect(joining).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  });

  it('adds a waiting replica when called on a member', async () => {
    const { replicas, a, members } = await startCluster();
    const d = replicas.add('d', []);
    replicas.start();
    await replicas.run(5000);
    expect(d.node?.raft).toBeNull();
    expect(d.node?.waitingFor).toBe("no other replica is known: call join('sim:d') on a member");
    await replicas.call(a, (node) => node.membership.join(d.address, 10_000));
    expect(members()).toEqual(['a', 'b', 'c', 'd']);
    await replicas.call(a, (node) => node.membership.join(d.address, 10_000));
    await replicas.call(d, (node) => node.apply('', 'x', 10_000));
  });

  it('joins the cluster when called on a waiting replica', async () => {
    const { replicas, members } = await startCluster();
    const d = replicas.add('d', []);
    replicas.start();
    await replicas.run(100);
    await replicas.call(d, (node) => node.membership.join(replicas.addressOf('b'), 10_000));
    expect(d.isReady).toBe(true);
    expect(members()).toEqual(['a', 'b', 'c', 'd']);
  });

  it('does not mistake a replica with a duplicate ID for the existing member', async () => {
    const { replicas, a } = await startCluster();
    replicas.start([replicas.add('b', [], 'sim:second')]);
    await replicas.run(100);
    const joining = replicas.call(a, (node) => node.membership.join('sim:second', 3000));
    await expect(joining).rejects.toThrow('b has not joined yet');
  });

  it('rejects a replica that belongs to another cluster, but adds one that waits for init', async () => {
    const { replicas, a } = await startCluster();
    const { replicas: others } = await startCluster(['x']);
    expect(others.replicas).toHaveLength(1);
    const alone = replicas.add('alone', null);
    replicas.start([alone]);
    await replicas.init(alone);
    await replicas.until('a cluster of its own', () => alone.isReady);
    const joining = replicas.call(a, (node) => node.membership.join(alone.address, 10_000));
    await expect(joining).rejects.toThrow('sim:alone: alone has data from another cluster');
    const initialVoter = replicas.add('initial', null);
    initialVoter.peers = new Map([...initialVoter.peers, ['other', 'sim:other']]);
    replicas.start([initialVoter]);
    await replicas.run(100);
    await replicas.call(a, (node) => node.membership.join(initialVoter.address, 10_000));
    expect(initialVoter.node?.clusterID).toBe(a.node?.clusterID);
  });
});

it('wraps a rejected membership change in ERR_NOT_APPLIED and passes timeouts through', async () => {
  const { replicas, a } = await startCluster(['a']);
  const alone = replicas.add('alone', null);
  replicas.start();
  await replicas.init(alone);
  await replicas.allReady();
  const codesOf = async (call: () => Promise<void> | undefined) => {
    const error = await replicas.call(a, async () => await call()).catch((thrown) => thrown);
    return [error.code, error.cause?.code];
  };
  const rejected = (cause: string) => ['ERR_NOT_APPLIED', cause];
  expect((await codesOf(() => a.replica?.join('sim:nobody')))[0]).toBe('ERR_TIMEOUT');
  expect(await codesOf(() => a.replica?.join(alone.address))).toEqual(
    rejected('ERR_INVALID_CONFIG'),
  );
  expect(await codesOf(() => a.replica?.leave('sim:nobody'))).toEqual(rejected('ERR_NOT_MEMBER'));
  expect(await codesOf(() => a.replica?.leave())).toEqual(rejected('ERR_INVALID_CONFIGURATION'));
});

describe('leave', () => {
  it('removes and stops another replica when called on any member', async () => {
    const { replicas, a, members } = await startCluster();
    const c = replicas.get('c');
    await replicas.call(a, (node) => node.membership.leave(c.address, 10_000));
    await replicas.until('the replica to stop', () => c.failure !== null);
    expect(c.failure).toMatchObject({ code: 'ERR_REMOVED' });
    expect(members()).toEqual(['a', 'b']);
    // In a two-voter cluster, the removal needs both voters.
    await replicas.call(a, (node) => node.membership.leave(replicas.addressOf('b'), 10_000));
    expect(members()).toEqual(['a']);
    const last = replicas.call(a, (node) => node.membership.leave(a.address, 10_000));
    await expect(last).rejects.toMatchObject({ code: 'ERR_INVALID_CONFIGURATION' });
  });

  it('does not remove a member whose address has changed', async () => {
    const { replicas, members } = await startCluster();
    const leader = replicas.replicas.find(({ node }) => node?.raft?.state() === RaftState.Leader);
    const leaving = replicas.asNonMember((ask) => {
      return ask(leader?.id ?? '', RequestKind.Remove, { id: 'b', address: 'sim:old' });
    });
    await expect(leaving).rejects.toThrow('b has moved from sim:old to sim:b');
    expect(members()).toEqual(['a', 'b', 'c']);
  });

  it('removes a crashed voter, and a non-voter that would otherwise rejoin', async () => {
    const { replicas, a, members } = await startCluster();
    const nonvoter = replicas.add('page', [a.address]);
    nonvoter.isVoter = false;
    replicas.start();
    await replicas.allReady();
    replicas.crash(replicas.get('c'));
    for (const id of ['c', 'page']) {
      await replicas.call(a, (node) => node.membership.leave(replicas.addressOf(id), 10_000));
    }
    await replicas.run(20_000);
    expect(members()).toEqual(['a', 'b']);
    expect(nonvoter.failure).toMatchObject({ code: 'ERR_REMOVED' });
    const unknown = replicas.call(a, (node) => node.membership.leave('sim:nobody', 10_000));
    await expect(unknown).rejects.toMatchObject({ code: 'ERR_NOT_MEMBER' });
  });

  it('closes a replica that removes itself, even if it is the leader', async () => {
    const { replicas } = await startCluster(['a', 'b', 'c', 'd']);
    for (const isLeader of [true, false]) {
      const leaver = replicas.replicas.find(({ node }) => {
        return node?.isLive && (node.raft?.state() === RaftState.Leader) === isLeader;
      });
      if (leaver === undefined) throw new Error('expected a replica');
      await replicas.call(leaver, (node) => node.leave(10_000));
      expect(leaver.node).toMatchObject({ isLive: false });
      expect(leaver.failure).toBeNull();
      const [other] = replicas.replicas.filter(({ node }) => node?.isLive);
      if (other === undefined) throw new Error('expected another replica');
      await replicas.call(other, (node) => node.apply('', 'goes on', 10_000));
      const { servers = [] } = other.node?.raft?.getConfiguration().configuration() ?? {};
      expect(servers.map(({ id }) => id)).not.toContain(leaver.id);
    }
  });
});
