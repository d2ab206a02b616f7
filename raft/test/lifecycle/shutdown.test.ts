import { describe, expect, it } from 'vitest';
import { firstOf, leadersOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { ListFSM, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrNotLeader } from '../../errors.ts';
import { RaftState } from '../../state.ts';

/** The minimum time after leader contact before a follower starts an election. */
const ELECTION_TIMEOUT_MS = 50;

/** Writes sequentially to the current leader, and returns the highest latency. */
async function writeUntil(isDone: () => boolean, nodes: readonly TestNode[], nowMs: () => number) {
  let longestMs = 0;
  while (!isDone()) {
    const startMs = nowMs();
    for (let error: Error | null = ErrNotLeader; error !== null;) {
      const leader = leadersOf(nodes)[0] ?? nodes[0];
      error = (await leader?.raft.apply(utf8('x')).error()) ?? null;
      await leader?.clock.sleep(1);
    }
    longestMs = Math.max(longestMs, nowMs() - startMs);
  }
  return longestMs;
}

describe('leader shutdown', () => {
  it('transfers leadership first, so clients do not wait for an election timeout', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    let isOver = false;
    const nowMs = (): number => time.scheduler.nowMs;
    const writing = writeUntil(() => isOver, nodes.nodes, nowMs);
    await time.pass(20);
    await time.result(leader.raft.shutdown());
    expect(leadersOf(others)).toHaveLength(1);
    await time.pass(ELECTION_TIMEOUT_MS);
    isOver = true;
    expect(await time.result(writing)).toBeLessThan(ELECTION_TIMEOUT_MS / 2);
    await nodes.close();
  });

  it('applies earlier commands and rejects later ones, settling each once', async () => {
    const { nodes, time, raft } = await startWithLeader(3);
    const before = Array.from({ length: 20 }, (_, i) => raft.apply(utf8(`${i}`)));
    const shutdown = raft.shutdown();
    const later = raft.apply(utf8('later'));
    let settledCount = 0;
    for (const future of [...before, later]) {
      void future.error().then(() => {
        settledCount += 1;
      });
    }
    await time.result(shutdown);
    expect(settledCount).toBe(21);
    for (const future of before) expect(future.outcome()).toBe('applied');
    expect(later.outcome()).toBe('not-applied');
    await nodes.close();
  });

  it('skips the transfer if transferLeadership is false or there is no other voter', async () => {
    const { nodes, time, raft } = await startWithLeader(3);
    const shutdown = raft.shutdown({ transferLeadership: false });
    expect(raft.state()).toBe(RaftState.Shutdown);
    await time.result(shutdown);
    await nodes.close();
    const alone = await startWithLeader(1);
    void alone.raft.shutdown().error();
    expect(alone.raft.state()).toBe(RaftState.Shutdown);
    await alone.nodes.close();
  });

  it('does not pick a stopped server as the transfer target', async () => {
    const { time, leader, others } = await startWithLeader(3);
    const [first, second] = firstOf(others, 2);
    await time.result(first.stop());
    await time.result(leader.raft.shutdown());
    expect(second.isLeader).toBe(true);
    await time.result(second.stop());
  });

  it('starts its own transfer if a user-initiated transfer fails', async () => {
    const { time, leader, others } = await startWithLeader(3);
    const [first, second] = firstOf(others, 2);
    await time.result(first.stop());
    const failing = leader.raft.leadershipTransferToServer(first.id, first.address).error();
    await time.pass(0.6 * leader.config.electionTimeout);
    await time.result(leader.raft.shutdown());
    expect(await failing).toMatchObject({ code: 'ERR_LEADERSHIP_TRANSFER_TIMEOUT' });
    expect(second.isLeader).toBe(true);
    await time.result(second.stop());
  });

  it('completes within an election timeout if all peers are unreachable', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    nodes.isolate(...others);
    const startMs = time.scheduler.nowMs;
    await time.result(leader.raft.shutdown());
    expect(time.scheduler.nowMs - startMs).toBeLessThanOrEqual(ELECTION_TIMEOUT_MS + 1);
    await nodes.close();
  });

  it('waits for a transfer that is already in progress', async () => {
    const { nodes, time, raft, others } = await startWithLeader(3);
    const transfer = raft.leadershipTransfer();
    await time.result(raft.shutdown());
    expect(await time.error(transfer)).toBeNull();
    expect(leadersOf(others)).toHaveLength(1);
    await nodes.close();
  });

  it('does not transfer leadership after a fatal error', async () => {
    const { nodes, time, leader, raft, others } = await startWithLeader(3);
    if (!(leader.fsm instanceof ListFSM)) throw new Error('expected a ListFSM');
    leader.fsm.onApply = () => {
      throw new Error('cannot apply');
    };
    await time.error(raft.apply(utf8('x')));
    expect([raft.state(), leadersOf(others)]).toEqual([RaftState.Shutdown, []]);
    await nodes.close();
  });
});

it('stops all three servers within two election timeouts on simultaneous shutdown', async () => {
  const { nodes, time } = await startWithLeader(3);
  const startMs = time.scheduler.nowMs;
  await time.result(Promise.all(nodes.nodes.map(({ raft }) => raft.shutdown().error())));
  expect(time.scheduler.nowMs - startMs).toBeLessThanOrEqual(2 * ELECTION_TIMEOUT_MS);
});

describe('a shutdown', () => {
  // Go: hashicorp/raft#268
  it('completes at any point during a snapshot', async () => {
    const config = { snapshotThreshold: 1, snapshotInterval: 5, trailingLogs: 0 };
    for (let delayMs = 0; delayMs < 20; delayMs += 1) {
      const { time, raft } = await startWithLeader(1, { config });
      for (let i = 0; i < 5; i += 1) raft.apply(utf8(`${i}`));
      await time.pass(delayMs);
      const snapshot = raft.snapshot();
      expect(await time.error(raft.shutdown(), 100)).toBeNull();
      await time.error(snapshot, 1);
    }
  });

  // Go: hashicorp/raft#312
  it('completes after a leader change while a peer is unresponsive', async () => {
    const { time, leader, raft, others } = await startWithLeader(3);
    const [paused, next] = firstOf(others, 2);
    expect(await time.error(raft.leadershipTransferToServer(next.id, next.address))).toBeNull();
    await time.until(() => next.isLeader, 'the other leads');
    paused.clock.pause();
    next.raft.apply(utf8('x'));
    await time.pass(20);
    for (const node of [leader, next]) {
      expect(await time.error(node.raft.shutdown(), 100)).toBeNull();
    }
    paused.clock.resume();
    await time.result(paused.stop());
  });
});
