import { describe, expect, it } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM } from '../../../dev/fixtures/runtime.ts';
import { startSteadyWriter } from '../../../dev/fixtures/steady-client.ts';
import { ErrNothingNewToSnapshot } from '../../errors.ts';
import { RaftState } from '../../state.ts';

class MonotonicStore extends HookedStore {
  isMonotonic(): boolean {
    return true;
  }
}

const cluster = (count: number, config = {}, Store = HookedStore) =>
  startWithLeader(count, () => ({ config, store: new Store() }));

describe('a snapshot', () => {
  // Go: TestRaft_UserSnapshot
  it('fails if there are no new entries', async () => {
    const { nodes, time, leader, raft } = await cluster(1);
    expect(await time.error(raft.snapshot())).toEqual(ErrNothingNewToSnapshot);
    await applyMany(nodes, leader, 10);
    expect(await time.error(raft.snapshot())).toBeNull();
    expect(await leader.snaps.list()).toHaveLength(1);
    await nodes.close();
  });

  // Go: TestRaft_SnapshotRestore, TestRaft_RestoreSnapshotOnStartup_Monotonic
  it.each([
    ['a regular store', HookedStore],
    ['a monotonic store', MonotonicStore],
  ])('compacts the log in %s, and is restored on startup', async (_, Store) => {
    const { nodes, time, leader, raft } = await cluster(1, { trailingLogs: 10 }, Store);
    await applyMany(nodes, leader, 100);
    await time.result(raft.snapshot());
    await time.pass(10);
    const [meta] = await leader.snaps.list();
    const index = meta?.index ?? 0;
    expect(await leader.store.firstIndex()).toBe(index - 10 + 1);
    await applyMany(nodes, leader, 5);
    const { applied } = leader;
    const range = async () => [await leader.store.firstIndex(), await leader.store.lastIndex()];
    const before = await range();
    await nodes.close();
    leader.prepareRestart();
    const again = await leader.start();
    expect(leader.applied).toHaveLength(100);
    expect([again.appliedIndex(), again.commitIndex()]).toEqual([index, index]);
    expect(await range()).toEqual(before);
    await nodes.leader();
    await nodes.waitForConvergence(105);
    expect(leader.applied).toEqual(applied);
    await nodes.close();
  });

  // Go: TestRaft_SnapshotRestore_Progress
  it('logs 100 percent progress once restored', async () => {
    const { nodes, time, leader, raft } = await cluster(1);
    await applyMany(nodes, leader, 100);
    await time.result(raft.snapshot());
    await nodes.close();
    leader.prepareRestart();
    const logged: unknown[] = [];
    const logger = { ...leader.log, info: (f: object, m: string) => void logged.push([m, f]) };
    leader.config = { ...leader.config, logger };
    await leader.start();
    const [meta] = await leader.snaps.list();
    expect(logged).toContainEqual([
      'snapshot restore progress',
      expect.objectContaining({ 'read-bytes': meta?.size, 'percent-complete': '100.00%' }),
    ]);
    await nodes.close();
  });

  it('can be taken again, unless the only new entry is a membership change', async () => {
    const { nodes, time, raft, leader } = await cluster(1);
    await applyMany(nodes, leader, 3);
    await time.result(raft.snapshot());
    expect(await time.error(raft.snapshot())).toBeNull();
    await time.result(raft.addNonvoter('x', 'x:1'));
    expect((await time.error(raft.snapshot()))?.message).toBe(
      'cannot take snapshot now, wait until the configuration entry at 6 has been applied ' +
        '(have applied 5)',
    );
    await time.result(raft.barrier());
    expect(await time.error(raft.snapshot())).toBeNull();
    await nodes.close();
  });

  it('is installed only once despite a slow restore, concurrent writes and newer snapshots', async () => {
    const config = { trailingLogs: 10, snapshotThreshold: 20, snapshotInterval: 50 };
    const { nodes, time, leader, others } = await cluster(3, config);
    const [lagging] = others;
    if (lagging === undefined) throw new Error('no follower');
    const fsm = lagging.fsm as ListFSM;
    const restore = fsm.restore.bind(fsm);
    fsm.restore = async (reader) => {
      await restore(reader);
      await time.clock.sleep(1000);
    };
    const writes = startSteadyWriter(nodes);
    nodes.isolate(lagging);
    await time.pass(1000);
    nodes.connect();
    await time.until(() => fsm.restores > 0, 'a snapshot is sent');
    await time.pass(1500);
    expect(fsm.restores).toBe(1);
    expect(leader.raft.appliedIndex() - lagging.raft.appliedIndex()).toBeLessThan(20);
    await writes.stop();
    await nodes.close();
  });

  // Go: hashicorp/raft#86
  it('catches up a slightly lagging follower even if the log is fully compacted', async () => {
    const { nodes, time, leader, raft, others } = await cluster(3, { trailingLogs: 0 });
    const [lagging] = others;
    if (lagging === undefined) throw new Error('no follower');
    await applyMany(nodes, leader, 10);
    await nodes.waitForConvergence(10);
    nodes.isolate(lagging);
    await applyMany(nodes, leader, 3);
    // The leader retains entries for responsive followers, so wait until this one times out.
    await time.pass(100);
    await time.result(raft.snapshot());
    await time.pass(10);
    expect(await leader.store.lastIndex()).toBe(0);
    nodes.connect();
    await nodes.waitForConvergence(13);
    await nodes.close();
    for (const node of nodes.nodes) node.prepareRestart();
    nodes.connect();
    for (const node of nodes.nodes) await node.start();
    await applyMany(nodes, await nodes.leader(), 1);
    await nodes.waitForConvergence(14);
    await nodes.close();
  });

  // Go: TestRaft_NoRestoreOnStart
  it('is not restored on startup with noSnapshotRestoreOnStart', async () => {
    const { nodes, time, leader, raft } = await cluster(1, { noSnapshotRestoreOnStart: true });
    await applyMany(nodes, leader, 100);
    await time.result(raft.snapshot());
    await nodes.close();
    leader.prepareRestart();
    await leader.start();
    expect(leader.applied).toEqual([]);
    await nodes.close();
  });

  // Go: TestRaft_AutoSnapshot
  it('is taken automatically after enough new entries', async () => {
    const config = { snapshotInterval: 10, snapshotThreshold: 50, trailingLogs: 10 };
    const { nodes, time, leader } = await cluster(1, config);
    await applyMany(nodes, leader, 100);
    await time.pass(105);
    expect(await leader.snaps.list()).toHaveLength(1);
    await nodes.close();
  });

  it('is taken automatically only once, even if it leaves an empty log', async () => {
    const config = { snapshotInterval: 10, snapshotThreshold: 50, trailingLogs: 0 };
    const { nodes, time, leader } = await cluster(1, config);
    const taken = () => leader.lines.filter((line) => line === 'info: starting snapshot up to');
    await applyMany(nodes, leader, 100);
    await time.pass(500);
    expect([taken().length, await leader.store.lastIndex()]).toEqual([1, 0]);
    await applyMany(nodes, leader, 49);
    await time.pass(500);
    expect(taken()).toHaveLength(1);
    await applyMany(nodes, leader, 1);
    await time.pass(500);
    expect(taken()).toHaveLength(2);
    await nodes.close();
  });

  it('excludes commands applied while it is being persisted', async () => {
    const { nodes, time, leader, raft } = await cluster(1);
    const gate = new Gate();
    if (leader.fsm instanceof ListFSM) leader.fsm.onPersist = gate.pass;
    await applyMany(nodes, leader, 3);
    const snapshot = raft.snapshot();
    await time.until(() => gate.waiting === 1, 'it is being written');
    await applyMany(nodes, leader, 3);
    gate.open();
    await time.result(snapshot);
    const { meta, reader } = await snapshot.open();
    let text = '';
    for await (const chunk of reader) text += new TextDecoder().decode(chunk);
    expect([meta.index, text]).toEqual([5, '["0","1","2"]']);
    await nodes.close();
  });
});

describe.each([
  ['all optional capabilities', ExtendedHookedStore],
  ['no optional capabilities', HookedStore],
])('a follower that needs compacted entries, using stores with %s', (_, Store) => {
  // Go: TestRaft_SendSnapshotFollower, TestRaft_SendSnapshotAndLogsFollower
  it.each([
    ['no entries', 0],
    ['100 entries', 100],
  ])('receives the snapshot followed by %s', async (__, behind) => {
    const { nodes, time, leader, others } = await cluster(3, { trailingLogs: 10 }, Store);
    const [lagging, ...rest] = others;
    if (lagging === undefined) throw new Error('no follower');
    nodes.isolate(lagging);
    await time.pass(100);
    await applyMany(nodes, leader, 100);
    for (const node of [leader, ...rest]) await time.error(node.raft.snapshot());
    await applyMany(nodes, leader, behind);
    nodes.connect();
    await nodes.waitForConvergence(100 + behind);
    expect(lagging.fsm instanceof ListFSM && lagging.fsm.restores).toBe(1);
    expect(await nodes.leader()).toBe(leader);
    await nodes.close();
    lagging.prepareRestart();
    await lagging.start();
    expect(lagging.raft.lastIndex()).toBeGreaterThanOrEqual(100 + behind);
    await nodes.close();
  });
});

/** Partitions a follower so that it misses ten entries, which the leader then compacts. */
async function behindSnapshot() {
  const { nodes, time, leader, others } = await cluster(3, { trailingLogs: 0 });
  const [lagging] = others;
  if (lagging === undefined || !(lagging.fsm instanceof ListFSM)) throw new Error('no follower');
  nodes.isolate(lagging);
  await time.pass(100);
  await applyMany(nodes, leader, 10);
  await time.result(leader.raft.snapshot());
  return { nodes, time, leader, away: lagging, fsm: lagging.fsm };
}

describe('snapshot installation', () => {
  it('does not delay the follower’s shutdown', async () => {
    const { nodes, time, leader, away: lagging } = await behindSnapshot();
    const disk = new Gate();
    const open = leader.snaps.open.bind(leader.snaps);
    leader.snaps.open = async (id) => {
      const { meta, reader } = await open(id);
      async function* stuck() {
        yield* reader;
        await disk.pass();
      }
      return { meta, reader: stuck() };
    };
    nodes.connect();
    await time.until(() => leader.lines.includes('info: installing snapshot on'), 'it is sent');
    await time.pass(10);
    const before = time.scheduler.nowMs;
    expect(await time.error(lagging.raft.shutdown())).toBeNull();
    expect(time.scheduler.nowMs - before).toBeLessThan(100);
    expect(lagging.raft.state()).toBe(RaftState.Shutdown);
    disk.open();
    await nodes.close();
  });

  it('does not trigger an election, however long it takes', async () => {
    const { nodes, time, leader, fsm } = await behindSnapshot();
    const restore = fsm.restore.bind(fsm);
    const gate = new Gate();
    fsm.restore = async (reader) => {
      await gate.pass();
      await restore(reader);
    };
    nodes.connect();
    await time.until(() => gate.waiting === 1, 'the FSM has the snapshot');
    const term = leader.raft.currentTerm();
    await time.pass(2000);
    gate.open();
    await nodes.waitForConvergence(10);
    expect([leader.isLeader, leader.raft.currentTerm()]).toEqual([true, term]);
    await nodes.close();
  });

  it('stops the node if restore() fails, since the FSM may be partially restored', async () => {
    const { nodes, time, away: lagging, fsm } = await behindSnapshot();
    fsm.restore = () => Promise.reject(new Error('cannot read it'));
    nodes.connect();
    await time.until(() => lagging.raft.fatal !== null, 'it has stopped');
    expect(lagging.raft.fatal?.message).toMatch('cannot read it');
    expect(lagging.raft.state()).toBe(RaftState.Shutdown);
    await nodes.close();
  });
});
