import { describe, expect, it, vi } from 'vitest';
import {
  type Name,
  quorate,
  quorateWithInput,
  raftCluster,
  replicaCluster,
  type ScriptedAnswer,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { errors, type Raft } from '../../../index.ts';
import { CHANGE_MEMBERS } from '../../admin/requests/members.ts';
import { Connection } from '../connection.ts';
import { preconditionOf } from './session.ts';

/** Runs the CLI with one scripted prompt reply. Returns the exit code and all output. */
async function runWithReply(answer: ScriptedAnswer, ...args: string[]): Promise<string> {
  const { code, out, err } = await quorateWithInput([answer], ...args);
  return `${code}: ${out}\n${err}`;
}

function formatMembers(raft: Raft | null): string {
  const members = raft?.status().members ?? [];
  return members.map(({ id, suffrage }) => (suffrage === 0 ? id : `(${id})`)).join(' ');
}

/** Stops a follower, and waits until its leader has noticed. */
async function stopFollower(
  cluster: Awaited<ReturnType<typeof raftCluster>>,
  id: Name,
): Promise<void> {
  const { raft } = cluster.server(await cluster.leader());
  await cluster.stop(id);
  await waitFor('the failure', () =>
    raft.status().followers.every((one) => one.id !== id || one.failure !== null),
  );
}

describe('cluster changes on Raft nodes', () => {
  it('adds, promotes, demotes and removes after confirmation, and logs the caller', async () => {
    const log = new CapturingLogger();
    const cluster = await raftCluster(() => ({ logger: log }));
    const [leader, follower] = await cluster.roles();
    const { raft } = cluster.server(leader);
    const { [follower]: at, d } = cluster.addresses;
    const add = ['members', 'add', at, 'd', d, '--nonvoter'];
    expect(await runWithReply(true, ...add)).toMatch(/^1: .*d is not responding.*do: start d/s);
    await cluster.start('d');
    expect(await runWithReply(false, ...add)).toMatch(
      /^1: .*new +non-member +nonvoter.*Nothing was/s,
    );
    expect(await quorate(...add)).toMatchObject({ code: 2, err: expect.stringMatching('--yes') });
    expect(formatMembers(raft)).toBe('a b c');
    expect(await runWithReply(true, ...add)).toMatch(/^0: .*done: d is a nonvoter/s);
    expect(await runWithReply(false, ...add)).toMatch(/^0: ok: d is a nonvoter already/);
    expect(await runWithReply(true, 'members', 'promote', at, 'd')).toMatch(
      /^0: .*1 voter may fail/s,
    );
    expect(formatMembers(raft)).toBe('a b c d');
    expect(await runWithReply(true, 'members', 'demote', at, 'd')).toMatch(/^0: /);
    expect(formatMembers(raft)).toBe('a b c (d)');
    await stopFollower(cluster, 'd');
    expect(await runWithReply(true, 'members', 'promote', at, 'd')).toMatch(
      /^1: .*d is not responding/s,
    );
    expect(await runWithReply(true, 'members', 'remove', at, 'd')).toMatch(
      /^0: .*UNAVAILABLE.*d is not a member/s,
    );
    expect(await runWithReply(true, 'members', 'remove', at, 'd')).toMatch(/^1: .*a, b, c, got d/s);
    const caller = expect.stringContaining('127.0.0.1');
    const actions = ['addNonvoter', 'promote', 'demote', 'remove'];
    expect(log.of('admin request: change membership')).toMatchObject(
      actions.map((action) => ({ fields: { caller, action, id: 'd' } })),
    );
    const removal = await runWithReply(
      true,
      'members',
      'remove',
      cluster.addresses[leader],
      leader,
    );
    expect(removal).toMatch(
      /^0: .*Afterward writes stop if.*transfer leadership first.*not a member/s,
    );
    expect(formatMembers(cluster.server(await cluster.leader()).raft)).not.toContain(leader);
  });

  it('advises another voter, but nothing about a lost disk, after a planned removal', async () => {
    const cluster = await raftCluster();
    const [leader, follower] = await cluster.roles();
    const at = cluster.addresses[leader];
    const output = await runWithReply(true, 'members', 'remove', at, follower);
    expect(output).toContain('start another voter');
    expect(output).not.toContain('lost its data');
    expect((await quorate('status', at)).out).toMatch(/^AT RISK.*has 2 voters/s);
  });

  it('transfers the leadership, and takes snapshots of an idle cluster', async () => {
    const cluster = await raftCluster();
    const [leader, follower, other] = await cluster.roles();
    const at = cluster.addresses[other];
    expect(await runWithReply(true, 'snapshot', at, leader)).toMatch(
      `done: ${leader} has a snapshot`,
    );
    expect(await cluster.server(leader).snapshots.list()).toHaveLength(1);
    for (const subcommand of ['snapshot', 'transfer']) {
      expect(await runWithReply(true, subcommand, at, 'x')).toMatch(/^1: .*a, b, c, got x/s);
    }
    expect(await runWithReply(true, 'transfer', at, follower)).toMatch(
      `done: ${follower} is the leader`,
    );
    expect(await cluster.leader()).toBe(follower);
    await stopFollower(cluster, leader);
    expect(await runWithReply(true, 'transfer', at, leader)).toMatch(
      /^1: .*is not responding, so it cannot/s,
    );
  });

  it('preserves quorum even if a member dies during the confirmation prompt', async () => {
    const cluster = await raftCluster();
    const [leader, follower, other] = await cluster.roles();
    const remove = ['members', 'remove', cluster.addresses[leader]];
    const late = await runWithReply(
      () => stopFollower(cluster, other).then(() => true),
      ...remove,
      follower,
    );
    expect(late).toMatch(/^1: .*refused: .*cannot remove or demote/s);
    expect(await runWithReply(true, ...remove, follower)).toMatch(
      /^1: \nrefused: writes would stop/,
    );
    expect(formatMembers(cluster.server(leader).raft)).toBe('a b c');
    expect(await runWithReply(true, ...remove, other)).toMatch(/^0: /);
    await cluster.stop(follower);
    await waitFor('the leader to step down', () => cluster.server(leader).raft.leader() === '');
    expect(await runWithReply(true, ...remove, follower)).toMatch(/^3: .*no leader was found/s);
  });

  it('rejects adding an unreachable server as a voter', async () => {
    const cluster = await raftCluster();
    const { a, d } = cluster.addresses;
    expect(await runWithReply(true, 'members', 'add', a, 'd', d)).toMatch(
      /^1: .*Start the server first/s,
    );
    expect(formatMembers(cluster.server('a').raft)).toBe('a b c');
  });

  it('rejects a confirmed change if the membership, term or cluster differs from the preview', async () => {
    const cluster = await raftCluster();
    const [leader, follower, other] = await cluster.roles();
    const { raft } = cluster.server(leader);
    const at = cluster.addresses[leader];
    const second = async () => (await quorate('members', 'demote', at, other, '-y')).code === 0;
    expect(await runWithReply(second, 'members', 'remove', at, follower)).toMatch(
      /^1: .*changed concurrently/s,
    );
    const change = { ...preconditionOf(raft.status()), id: follower, address: at };
    const send = (wrong: object) =>
      Connection.use({}, (open) =>
        open.call(raft.status(), CHANGE_MEMBERS, { ...change, action: 'remove', ...wrong }),
      );
    await expect(send({ clusterID: 'x' })).rejects.toMatchObject({ code: 'ERR_CLUSTER_MISMATCH' });
    await expect(send({ clusterID: '' })).rejects.toThrow('got one for cluster unknown');
    await expect(send({ term: 1 })).rejects.toMatchObject({ code: 'ERR_NOT_LEADER' });
    await expect(send({ id: 'x' })).rejects.toMatchObject({ code: 'ERR_NOT_MEMBER' });
    expect(raft.status().members).toHaveLength(3);
  });

  it.each([
    ['after the append', true, false, /^0: .*done: . is a nonvoter/s],
    ['before the append', false, true, /^1: .*not done: . is a voter/s],
    [
      'and no successor is elected',
      true,
      true,
      /^4: .*unknown: .*npx --no-install quorate status/s,
    ],
  ] as const)('reports the outcome if the leader dies %s', async (_, isMade, isThree, text) => {
    const cluster = await raftCluster();
    const [leader, follower] = await cluster.roles();
    const { raft } = cluster.server(leader);
    const at = cluster.addresses[leader];
    if (!isThree) await cluster.start('d').then(() => raft.addVoter('d', cluster.addresses.d));
    const demote = raft.demoteVoter.bind(raft);
    const die = async (): Promise<never> => {
      if (isMade) await demote(follower);
      void cluster.stop(leader);
      throw new errors.ErrLeadershipLost();
    };
    vi.spyOn(raft, 'demoteVoter').mockImplementation(() => Object(die()));
    const timeout = isMade && isThree ? '2' : '60';
    expect(
      await runWithReply(true, 'members', 'demote', at, follower, '--timeout', timeout),
    ).toMatch(text);
  });

  it('allows only snapshots and stale backups when the leader has no admin API', async () => {
    const cluster = await raftCluster((id) => ({ admin: id !== 'a' }));
    const { a, b } = cluster.addresses;
    await waitFor('a to lead', async () => {
      const leader = await cluster.leader();
      if (leader !== 'a') await cluster.server(leader).raft.leadershipTransferToServer('a', a);
      return leader === 'a';
    });
    const refusal = /^1: \nrefused: the leader a is a Go server/;
    expect(await runWithReply(true, 'members', 'remove', b, 'c')).toMatch(refusal);
    expect(await runWithReply(true, 'transfer', b)).toMatch(refusal);
    await cluster.server('a').raft.apply(Uint8Array.of(1));
    await waitFor('the commands', () => cluster.server('b').fsm.applied.length > 0);
    expect(await runWithReply(true, 'snapshot', b)).toMatch(/^0: .*b has a snapshot/s);
    const file = `${cluster.directories.b}.tar.gz`;
    const backup = await runWithReply(true, 'backup', b, file);
    expect(backup).toMatch(refusal);
    expect(backup).toContain('do: add --stale');
    expect(await runWithReply(true, 'backup', b, file, '--stale')).toMatch(/^0: saved/);
    expect(await runWithReply(true, 'restore', file, b)).toMatch(refusal);
  });
});

it('adds and removes replicas, leaving suffrage to their voter option', async () => {
  const cluster = await replicaCluster((id) => (id === 'd' ? { join: [], voter: false } : {}));
  const [leader, follower] = await cluster.roles();
  const { raft } = cluster.server(leader);
  const { [follower]: at, d } = cluster.addresses;
  expect(await runWithReply(true, 'members', 'add', at, 'd', d)).toMatch(/^1: .*got no response/s);
  const { replica } = await cluster.start('d');
  expect(await runWithReply(true, 'members', 'add', at, 'e', d)).toMatch(
    /^1: .*replica e at .*got d/s,
  );
  expect(await runWithReply(true, 'members', 'add', at, 'd', d)).toMatch(
    /^0: .*done: d is a nonvoter/s,
  );
  expect(await runWithReply(true, 'members', 'promote', at, 'd')).toMatch(
    'restart d with voter: true',
  );
  expect(await runWithReply(true, 'members', 'remove', at, 'd')).toMatch(
    /^0: .*d is not a member/s,
  );
  expect(await replica.stopped).toMatchObject({ message: expect.stringMatching('removed') });
  expect(formatMembers(raft).split(' ').sort()).toEqual(['a', 'b', 'c']);
  expect(await runWithReply(true, 'members', 'remove', at, leader)).toMatch(
    /^0: .*is not a member/s,
  );
  await cluster.server(leader).replica.stopped;
});

it('transfers leadership to a server with the admin API before removing the leader', async () => {
  const cluster = await raftCluster((id) => ({ admin: id !== 'b' }));
  const leader = cluster.server(await cluster.leader()).raft;
  if (leader.status().id !== 'a') await leader.leadershipTransferToServer('a', cluster.addresses.a);
  await waitFor('a to lead', async () => (await cluster.leader()) === 'a');
  const refused = await quorate('transfer', cluster.addresses.a, 'b');
  expect(refused.out).toContain('b does not respond to the CLI');
  const { code } = await quorate('members', 'remove', cluster.addresses.a, 'a', '--yes');
  expect([code, cluster.server('c').raft.status().role]).toEqual([0, 'Leader']);
});

it('transfers to a server without the admin API on request, but not to remove the leader', async () => {
  const cluster = await raftCluster((id) => ({ admin: id === 'a' }));
  const { a } = cluster.addresses;
  await waitFor('a to lead', async () => {
    const leader = await cluster.leader();
    if (leader !== 'a') await cluster.server(leader).raft.leadershipTransferToServer('a', a);
    return leader === 'a';
  });
  expect(await runWithReply(true, 'members', 'remove', a, 'a')).toMatch(
    /^1: \nrefused: another voter/,
  );
  expect(await runWithReply(true, 'transfer', a, 'b')).toMatch(/^0: .*done: b is the leader/s);
  expect(await cluster.leader()).toBe('b');
});
