import { describe, expect, it } from 'vitest';
import { firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { Gate, ListFSM, TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemCommitTrackingStore } from '../../../store/inmem-store.ts';
import { ErrIncompatibleLogStore } from '../../errors.ts';
import type { Raft } from '../../raft.ts';

const config = { restoreCommittedLogs: true };

/** Restarts a stopped node with an empty state machine. */
function restart(nodes: TestCluster, node: TestNode, fsm = new ListFSM()): Promise<Raft> {
  node.prepareRestart(fsm);
  nodes.connect();
  return node.start();
}

describe('a node with restoreCommittedLogs', () => {
  it('applies committed entries before newRaft resolves, without a leader', async () => {
    const cluster = await startWithLeader(3, () => ({
      config,
      store: newInmemCommitTrackingStore(),
    }));
    const { nodes, time, leader } = cluster;
    for (let i = 0; i < 100; i += 1) await time.result(leader.raft.apply(utf8(`${i}`)));
    await nodes.waitForConvergence(100);
    await nodes.close();
    const raft = await restart(nodes, leader);
    const committed = Number(await Object(leader.store).getCommitIndex());
    expect([raft.appliedIndex(), raft.commitIndex()]).toEqual([committed, committed]);
    // The commit index is persisted with the next append, so the stored value lags.
    expect(leader.applied.length).toBeGreaterThanOrEqual(98);
    await nodes.close();
  });

  it('keeps its configuration when restarted before the first snapshot (hashicorp/raft loses it)', async () => {
    const cluster = await startWithLeader(3, () => ({
      config,
      store: newInmemCommitTrackingStore(),
    }));
    const { nodes, time, raft } = cluster;
    for (let i = 0; i < 5; i += 1) await time.result(raft.apply(utf8(`${i}`)));
    await nodes.close();
    for (const node of nodes.nodes) {
      const again = await restart(nodes, node);
      expect(again.getConfiguration().configuration().servers).toHaveLength(3);
    }
    const leader = await nodes.leader();
    await time.result(leader.raft.apply(utf8('next')));
    await nodes.waitForConvergence(6);
    await nodes.close();
  });

  it('does not apply uncommitted entries', async () => {
    const cluster = await startWithLeader(3, () => ({
      config,
      store: newInmemCommitTrackingStore(),
    }));
    const { nodes, time, leader, raft, others } = cluster;
    await time.result(raft.apply(utf8('committed')));
    nodes.isolate(...others);
    void raft.apply(utf8('lost')).error();
    void raft.apply(utf8('lost, too')).error();
    await time.pass(10);
    await time.result(leader.stop());
    await restart(nodes, leader);
    expect(leader.applied).toEqual(['committed']);
    await nodes.close();
  });

  it('keeps replicating while replay overflows the FSM queue (hashicorp/raft hangs)', async () => {
    const small = { ...config, maxAppendEntries: 1 };
    const cluster = await startWithLeader(3, () => ({
      config: small,
      store: newInmemCommitTrackingStore(),
    }));
    const { nodes, time, leader, raft, others } = cluster;
    const [busy, gone] = firstOf(others, 2);
    const writes = Array.from({ length: 500 }, (_, i) => raft.apply(utf8(`${i}`)));
    await time.result(Promise.all(writes));
    await nodes.waitForConvergence(500);
    await time.result(busy.stop());
    const fsm = new ListFSM();
    const gate = new Gate();
    fsm.onApply = gate.pass;
    let isStarted = false;
    const starting = restart(nodes, busy, fsm).then(() => {
      isStarted = true;
    });
    await time.until(() => gate.waiting === 1, 'it applies the first command');
    await time.result(gone.stop());
    // This commits only if the node that is still starting acknowledges it.
    await time.result(leader.raft.apply(utf8('next')));
    expect(isStarted).toBe(false);
    gate.open();
    await time.result(starting);
    await time.until(() => busy.applied.length === 501, 'it has applied everything');
    await nodes.close();
  });

  it('replays in the background after newRaft resolves if the option is off', async () => {
    const cluster = await startWithLeader(3, () => ({ store: newInmemCommitTrackingStore() }));
    const { nodes, time, leader, raft } = cluster;
    for (let i = 0; i < 10; i += 1) await time.result(raft.apply(utf8(`${i}`)));
    await nodes.close();
    const fsm = new ListFSM();
    const gate = new Gate();
    fsm.onApply = gate.pass;
    await restart(nodes, leader, fsm);
    expect(leader.applied).toEqual([]);
    gate.open();
    await time.until(() => leader.applied.length >= 8, 'it applies what was committed');
    await nodes.close();
  });

  it('does not start if the state machine fails', async () => {
    const cluster = await startWithLeader(1, () => ({
      config,
      store: newInmemCommitTrackingStore(),
    }));
    const { nodes, time, leader, raft } = cluster;
    for (const text of ['1', '2']) await time.result(raft.apply(utf8(text)));
    await nodes.close();
    const fsm = new ListFSM();
    fsm.onApply = () => {
      throw new Error('cannot apply');
    };
    await expect(restart(nodes, leader, fsm)).rejects.toMatchObject({ code: 'ERR_FSM_APPLY' });
  });

  it('logs an error and continues if stageCommitIndex fails', async () => {
    const store = newInmemCommitTrackingStore();
    store.stageCommitIndex = () => {
      throw new Error('not now');
    };
    const { nodes, time, leader, raft } = await startWithLeader(1, { config, store });
    expect(await time.error(raft.apply(utf8('x')))).toBeNull();
    expect(leader.lines).toContain(
      'error: failed to stage commit index in commit tracking log store',
    );
    await nodes.close();
  });

  it('requires a commit-tracking log store', async () => {
    const node = new TestCluster().add({ config });
    await expect(node.start()).rejects.toEqual(ErrIncompatibleLogStore);
    expect(node.lines).toContain(
      'warn: restore committed logs enabled but log store does not support it',
    );
  });
});
