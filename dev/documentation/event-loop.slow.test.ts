import { describe, expect, it } from 'vitest';
import { defaultConfig } from '../../raft/config.ts';
import { RaftState } from '../../raft/state.ts';
import { Register } from '../sim/replica/register.ts';
import { SimulatedReplicas } from '../sim/replica/simulated-replicas.ts';

/** Three replicas with the default timeouts. */
async function startCluster() {
  const { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, commitTimeout } = defaultConfig();
  const config = { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, commitTimeout };
  const ids = ['a', 'b', 'c'];
  const all = new SimulatedReplicas({ seed: 1, ids, machine: () => new Register(), config });
  all.start();
  await all.allReady();
  const leader = all.replicas.find(({ node }) => node?.raft?.state() === RaftState.Leader);
  if (leader === undefined) throw new Error('expected a leader');
  const followers = all.replicas.filter((replica) => replica !== leader);
  const term = leader.node?.raft?.currentTerm();
  /** Pauses replicas for `ms`. Returns whether the leader is unchanged one second later. */
  const survives = async (blocked: typeof followers, ms: number): Promise<boolean> => {
    for (const { process } of blocked) process?.pause();
    await all.run(ms);
    for (const { process } of blocked) process?.resume();
    await all.run(1000);
    const raft = leader.node?.raft;
    return raft?.state() === RaftState.Leader && raft.currentTerm() === term;
  };
  return { all, leader, followers, survives };
}

describe('"A blocked event loop" on the two troubleshooting pages', () => {
  it('states how long a leader can stall before losing leadership', async () => {
    const { leader, survives } = await startCluster();
    expect(await survives([leader], 790)).toBe(true);
    expect(await survives([leader], 3100)).toBe(false);
  });

  it('states how long followers can stall before the leader steps down', async () => {
    const { followers, survives } = await startCluster();
    expect(await survives(followers.slice(1), 5000)).toBe(true);
    expect(await survives(followers, 290)).toBe(true);
    expect(await survives(followers, 520)).toBe(false);
  });

  it('states how long a lock holder can stall before losing the lock', async () => {
    const { all, leader, followers } = await startCluster();
    const [holder = leader] = followers;
    const signals: AbortSignal[] = [];
    for (const { process, replica } of [holder, leader]) {
      const job = (signal: AbortSignal) => new Promise(() => signals.push(signal));
      process?.deliver(0, () => void replica?.singleton('job', job));
      await all.run(100);
    }
    const block = async (ms: number) => {
      holder.process?.pause();
      await all.run(ms);
      holder.process?.resume();
      await all.run(100);
      return signals.map(({ aborted }) => aborted);
    };
    // The first pause starts just before a renewal is due, the second just after one.
    await all.run(3100);
    expect(await block(3200)).toEqual([false]);
    expect(await block(6700)).toEqual([true]);
    expect(await block(11_100)).toEqual([true, false]);
  });
});
