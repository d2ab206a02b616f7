import { describe, expect, it } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { starvingCalls } from '../../../dev/fixtures/retry-loop.ts';
import { backupMeta, TestCluster } from '../../../dev/fixtures/runtime.ts';
import {
  bootstrapCluster,
  getConfiguration,
  hasExistingState,
  newRaft,
  recoverCluster,
} from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { FAKE_CALLS_PER_TURN } from '../../../internal/time/turn-budget.ts';
import { FakeRaft } from '../../../testing/fake/fake-raft.ts';
import { MockFSM } from '../../../testing/kit/mock-fsm.ts';
import type { RaftNode } from '../../node.ts';

async function* emptyList(): AsyncIterable<Uint8Array> {
  yield utf8('[]');
}

function callsOf(raft: RaftNode): (() => PromiseLike<unknown>)[] {
  return [
    () => raft.apply(utf8('x')),
    () => raft.barrier(),
    () => raft.verifyLeader(),
    () => raft.readIndex(),
    () => raft.waitForApplied(1),
    () => raft.getConfiguration(),
    () => raft.getConfiguration().error(),
    () => Promise.race([raft.getConfiguration(), raft.getConfiguration()]),
    () => raft.snapshot(),
    () => raft.bootstrapCluster(raft.getConfiguration().configuration()),
    () => raft.removeServer('z'),
    () => raft.demoteVoter('z'),
    // A membership change appends the queued commands without waiting for the end of the turn.
    () => firstOf([raft.apply(utf8('x')), raft.removeServer('z')], 1)[0],
  ];
}

describe('a loop over an API call', () => {
  it.each([1, 2, 3])('lets the event loop turn on the leader of %i voters', async (count) => {
    const { nodes, time, leader, raft } = await startWithLeader(count);
    await applyMany(nodes, leader, 1);
    expect(await time.result(starvingCalls(leader.clock, callsOf(raft)))).toEqual([]);
    await nodes.close();
  });

  it('lets the event loop turn on a follower, and after it has stopped', async () => {
    const { nodes, time, leader, others } = await startWithLeader(3);
    const [{ raft, clock }] = firstOf(others, 1);
    await applyMany(nodes, leader, 1);
    await nodes.waitForConvergence(1);
    expect(await time.result(starvingCalls(clock, callsOf(raft)))).toEqual([]);
    const calls = [() => raft.shutdown(), ...callsOf(raft)];
    expect(await time.result(starvingCalls(clock, calls))).toEqual([]);
    await nodes.close();
  });

  it('lets the event loop turn while a sole voter restores backups', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(1);
    const calls = [() => raft.restore(backupMeta(2), emptyList())];
    expect(await time.result(starvingCalls(leader.clock, calls))).toEqual([]);
    await nodes.close();
  });

  it('lets the event loop turn on a FakeRaft, and after it has stopped', async () => {
    const raft = new FakeRaft(new MockFSM());
    const calls = [
      ...callsOf(raft),
      () => raft.shutdown(),
      () => raft.leaderCh().receive(),
      () => raft.leaderCh().receive(AbortSignal.abort()),
      () => raft.leaderCh().send(true),
    ];
    expect(await starvingCalls(systemClock, calls, FAKE_CALLS_PER_TURN)).toEqual([]);
  });

  it('lets the event loop turn without a node', async () => {
    const { nodes, leader, raft } = await startWithLeader(1);
    const members = raft.getConfiguration().configuration();
    await nodes.close();
    const { fsm, store, snaps, transport } = leader;
    const config = { ...leader.config, clock: systemClock };
    const calls = [
      () => newRaft({ ...config, localID: '' }, fsm, store, store, snaps, transport),
      () => hasExistingState(store, store, snaps),
      () => bootstrapCluster(config, store, store, snaps, transport, members),
      () => getConfiguration(config, fsm, store, store, snaps, transport),
      () => recoverCluster(config, fsm, store, store, snaps, transport, { servers: [] }),
    ];
    expect(await starvingCalls(systemClock, calls)).toEqual([]);
  });
});

describe('a successful call', () => {
  it('does not wait for the next turn, unless many calls came before it', async () => {
    const nodes = await new TestCluster().start(1);
    const { raft, clock } = await nodes.leader();
    const hasTurned = async (): Promise<boolean> => {
      await clock.sleep(5);
      let hasTurned = false;
      clock.afterIO(() => {
        hasTurned = true;
      });
      await raft.getConfiguration();
      await raft.waitForApplied(await raft.readIndex());
      await Promise.all(Array.from({ length: 1000 }, () => raft.verifyLeader()));
      return hasTurned;
    };
    expect(await nodes.time.result(hasTurned())).toBe(false);
    await nodes.close();
  });
});
