import { describe, expect, it, vi } from 'vitest';
import { letsTimersFire } from '../../dev/fixtures/retry-loop.ts';
import { Register } from '../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../dev/sim/replica/simulated-replicas.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { rejectedFuture } from '../../raft/future.ts';
import { RaftState } from '../../raft/state.ts';

async function startCluster() {
  const ids = ['a', 'b', 'c'];
  const replicas = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  return replicas;
}

const isLeader = ({ node }: { node: { raft: { state(): RaftState } | null } | null }) =>
  node?.raft?.state() === RaftState.Leader;

describe('closing a replica', () => {
  it('does not let a loop that retries a call block timers', async () => {
    const replicas = await startCluster();
    const a = replicas.get('a');
    const { replica } = a;
    if (replica === null) throw new Error('expected a running replica');
    const calls = [
      () => replica.apply('x'),
      () => replica.sync(),
      () => replica.lock('x'),
      () => replica.once('x', () => {}),
      // Resolves on a closed replica, but is just as likely to be called in a loop.
      () => replica.singleton('x', () => {}).then(() => Promise.reject(new Error('closed'))),
      () => replica.locks.request('x', () => {}),
      () => replica.locks.query(),
      () => replica.join('z:1'),
      () => replica.backup(),
    ];
    await replicas.call(a, async ({ clock }) => {
      await replica.close();
      for (const call of calls) expect(await letsTimersFire(clock, call), String(call)).toBe(true);
    });
  });

  it('reports a failure even if a hung disk keeps the store from closing', async () => {
    const replicas = new SimulatedReplicas({ seed: 1, ids: ['a'], machine: () => new Register() });
    const a = replicas.get('a');
    const openStore = a.host.openStore.bind(a.host);
    vi.spyOn(a.host, 'openStore').mockImplementation(async (process) =>
      Object.assign(await openStore(process), { close: () => new Promise<void>(() => {}) }),
    );
    replicas.start();
    await replicas.allReady();
    a.disk.nextFault = 'hang';
    await replicas.call(a, async ({ raft }) => void raft?.barrier());
    await replicas.until('the replica to stop', () => a.node?.isLive === false, 81_000);
    expect(await a.replica?.stopped).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
  });

  it('reports an incomplete shutdown if the disk hangs during close()', async () => {
    const replicas = new SimulatedReplicas({ seed: 1, ids: ['a'], machine: () => new Register() });
    const a = replicas.get('a');
    replicas.start();
    await replicas.allReady();
    a.disk.nextFault = 'hang';
    await replicas.call(a, async ({ raft }) => void raft?.barrier());
    await replicas.run(100);
    await replicas.call(a, async (node) => void node.close());
    await replicas.until('the replica to stop', () => a.node?.isLive === false, 30_000);
    expect(await a.replica?.stopped).toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
    expect(await a.replica?.raft?.stopped).toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
  });

  it('gives each failed call its own error, except what a callback throws', async () => {
    const replicas = await startCluster();
    const a = replicas.get('a');
    const { replica } = a;
    if (replica === null) throw new Error('expected a running replica');
    const calls = [() => replica.apply('x'), () => replica.sync(), () => replica.lock('x')];
    await replicas.call(a, async () => {
      const own = new RaftError('ERR_TIMEOUT', 'thrown by the job');
      await expect(replica.once('job', () => Promise.reject(own))).rejects.toBe(own);
      await replica.close();
      for (const call of calls) {
        const [first, second] = await Promise.all([1, 2].map(() => call().catch((error) => error)));
        expect(second).toEqual(first);
        expect(second).not.toBe(first);
      }
    });
  });

  it('transfers leadership before closing', async () => {
    const replicas = await startCluster();
    const leader = replicas.replicas.find(isLeader);
    const [other] = replicas.replicas.filter((replica) => replica !== leader);
    if (leader === undefined || other === undefined) throw new Error('expected a leader');
    const startMs = replicas.scheduler.nowMs;
    await replicas.call(leader, (node) => node.close());
    await replicas.call(other, (node) => node.apply('', 'next', 1000));
    expect(replicas.scheduler.nowMs - startMs).toBeLessThan(100);
    expect(leader.node).toMatchObject({ isReady: false, isLive: false });
  });

  it.each(['close', 'leave'] as const)(
    'reports not ready while %s() waits for a held lock',
    async (end) => {
      const replicas = await startCluster();
      const a = replicas.get('a');
      await replicas.call(a, async () => await a.replica?.lock('held'));
      await replicas.call(a, async (node) => void node[end](5000));
      await replicas.run(1000);
      expect(a.node).toMatchObject({ isReady: false, isLive: true });
    },
  );

  it('attempts the leadership transfer only once', async () => {
    const replicas = await startCluster();
    const leader = replicas.replicas.find(isLeader);
    const raft = leader?.node?.raft;
    if (leader === undefined || !raft) throw new Error('expected a leader');
    vi.spyOn(raft, 'leadershipTransfer').mockReturnValue(rejectedFuture(new Error('no target')));
    const term = raft.currentTerm();
    await replicas.call(leader, (node) => node.close());
    expect(raft.leadershipTransfer).toHaveBeenCalledOnce();
    expect(raft.currentTerm()).toBe(term);
  });

  it('waits for a leadership transfer that the application started', async () => {
    const replicas = await startCluster();
    const leader = replicas.replicas.find(isLeader);
    if (leader === undefined) throw new Error('expected a leader');
    const [error] = await replicas.call(leader, (node) =>
      Promise.all([node.raft?.leadershipTransfer().error(), node.close()]),
    );
    expect(error).toBeNull();
  });

  it('completes in-flight commands and rejects new ones', async () => {
    const replicas = await startCluster();
    for (const replica of replicas.replicas.slice(0, 2)) {
      const outcomes = await replicas.call(replica, (node) => {
        const early = Array.from({ length: 50 }, (_, i) => node.apply('', i, 10_000));
        void node.close();
        return Promise.allSettled([...early, node.apply('', 'late', 10_000)]);
      });
      const last = outcomes.pop();
      expect(outcomes.every(({ status }) => status === 'fulfilled')).toBe(true);
      expect(last).toMatchObject({ reason: { code: 'ERR_NOT_APPLIED' } });
      replicas.crash(replica);
      replicas.start();
      await replicas.allReady();
    }
  });

  it('finishes promptly when all replicas close simultaneously', async () => {
    const replicas = await startCluster();
    const startMs = replicas.scheduler.nowMs;
    await Promise.all(
      replicas.replicas
        .map((replica) => {
          replica.process?.deliver(0, () => void replica.node?.close());
          return replica.node?.stopped;
        })
        .concat(
          replicas
            .until('all closed', () =>
              replicas.replicas.every(({ node }) => node?.isLive === false),
            )
            .then(() => null),
        ),
    );
    expect(replicas.scheduler.nowMs - startMs).toBeLessThan(2000);
  });
});
