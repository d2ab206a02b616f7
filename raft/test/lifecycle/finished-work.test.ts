import { describe, expect, it } from 'vitest';
import { applyMany, firstOf, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import {
  backupMeta,
  Gate,
  type TestNode,
  type VirtualTime,
} from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import type { Future } from '../../future.ts';
import { NODE_LIMITS } from '../../runtime/shared/node-limits.ts';

/** Expects `future` to stay pending while `gate` blocks some work. Returns its error or null. */
async function errorAfter(time: VirtualTime, gate: Gate, future: Future): Promise<Error | null> {
  let isSettled = false;
  const error = future.error().finally(() => {
    isSettled = true;
  });
  await time.pass(20);
  expect({ waiting: gate.waiting, isSettled }).toEqual({ waiting: 1, isSettled: false });
  gate.open();
  return time.result(error);
}

function blockSinkCancellation({ snaps }: TestNode): Gate {
  const gate = new Gate();
  const create = snaps.create.bind(snaps);
  snaps.create = async (...args) => {
    const sink = await create(...args);
    const cancel = sink.cancel.bind(sink);
    sink.cancel = async () => {
      await gate.pass();
      await cancel();
    };
    return sink;
  };
  return gate;
}

async function* backup(gate?: Gate): AsyncIterable<Uint8Array> {
  await gate?.pass();
  yield utf8('[]');
}

describe('snapshot()', () => {
  async function startWithBlockedDeletes() {
    const store = new HookedStore();
    const limits = { ...NODE_LIMITS, deleteBatchEntries: 4 };
    const started = await startWithLeader(1, { store, limits, config: { trailingLogs: 1 } });
    await applyMany(started, started.leader, 10);
    const disk = new Gate();
    store.onWrite = (what) => (what.startsWith('delete') ? disk.pass() : undefined);
    return { ...started, store, disk };
  }

  it('resolves after the log is compacted', async () => {
    const { nodes, time, raft, store, disk } = await startWithBlockedDeletes();
    const snapshot = raft.snapshot();
    const seen = snapshot.then(() => [raft.stats()['last_snapshot_index'], store.firstIndex()]);
    expect(await errorAfter(time, disk, snapshot)).toBeNull();
    expect(await seen).toEqual(['12', 12]);
    await nodes.close();
  });

  it('fails if the compaction fails', async () => {
    const { nodes, time, raft, store } = await startWithBlockedDeletes();
    store.onWrite = (what) =>
      what.startsWith('delete') ? Promise.reject(new Error('EIO')) : undefined;
    expect(await time.error(raft.snapshot())).toEqual(ErrRaftShutdown);
    expect(raft.fatal?.message).toBe('compactLog failed: EIO');
    await nodes.close();
  });

  it('does not delay a shutdown until the compaction is complete', async () => {
    const { time, raft, store, disk } = await startWithBlockedDeletes();
    const snapshot = raft.snapshot();
    await time.until(() => disk.waiting > 0);
    expect(await errorAfter(time, disk, raft.shutdown())).toBeNull();
    expect(await time.error(snapshot)).toEqual(ErrRaftShutdown);
    expect(store.firstIndex()).toBe(5);
  });
});

describe('restore()', () => {
  it('deletes a failed copy before it reports the failure', async () => {
    const { nodes, time, leader, raft } = await startWithLeader(1);
    const cancellation = blockSinkCancellation(leader);
    const error = await errorAfter(time, cancellation, raft.restore(backupMeta(3), backup()));
    expect(error).toMatchObject({ code: 'ERR_SNAPSHOT_SIZE_MISMATCH' });
    await nodes.close();
  });
});

describe('shutdown()', () => {
  /** Starts a cluster in which one follower is partitioned and lags behind. */
  async function startWithLaggingFollower() {
    const limits = { ...NODE_LIMITS, recentEntries: 1, catchUpBudgets: 0 };
    const options = () => ({ store: new HookedStore(), limits, config: { trailingLogs: 0 } });
    const started = await startWithLeader(3, options);
    started.nodes.isolate(...firstOf(started.others, 1));
    await started.time.pass(100);
    for (let round = 0; round < 3; round += 1) await applyMany(started, started.leader, 2);
    return started;
  }

  it('waits until the copy of a backup is deleted', async () => {
    const { time, leader, raft } = await startWithLeader(1);
    const cancellation = blockSinkCancellation(leader);
    const source = new Gate();
    raft.restore(backupMeta(2), backup(source));
    await time.until(() => source.waiting > 0);
    expect(await errorAfter(time, cancellation, raft.shutdown())).toBeNull();
  });

  it('waits for a read of the log for a follower', async () => {
    const { nodes, time, leader, raft } = await startWithLaggingFollower();
    const disk = new Gate();
    if (leader.store instanceof HookedStore) leader.store.onRead = disk.pass;
    nodes.connect();
    await time.until(() => disk.waiting > 0);
    expect(await errorAfter(time, disk, raft.shutdown({ transferLeadership: false }))).toBeNull();
    await nodes.close();
  });

  it('closes the snapshot that it is sending, without waiting for the response', async () => {
    const { nodes, time, leader, raft } = await startWithLaggingFollower();
    await time.result(raft.snapshot());
    const closing = new Gate();
    const open = leader.snaps.open.bind(leader.snaps);
    leader.snaps.open = async (id) => {
      const reader = Object.assign(backup(), { close: async () => closing.pass() });
      return { meta: (await open(id)).meta, reader };
    };
    let isSending = false;
    leader.transport.installSnapshot = () => {
      isSending = true;
      return new Promise(() => {});
    };
    nodes.connect();
    await time.until(() => isSending);
    const shutdown = raft.shutdown({ transferLeadership: false });
    expect(await errorAfter(time, closing, shutdown)).toBeNull();
    await nodes.close();
  });
});
