import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  applyMany,
  beforeNextSinkCloses,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { stoppedNode } from '../../../dev/fixtures/recovery.ts';
import { ListFSM, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { ManualClock } from '../../../dev/fixtures/transport/manual-clock.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { allBytes } from '../../../testing/kit/all-bytes.ts';
import type { Config } from '../../config.ts';
import { LateCalls } from '../../late-calls.ts';
import type { FSMSnapshot } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { recoverCluster } from '../../recover-cluster.ts';
import { MemorySink, persistInto } from '../../runtime/snapshot/persist.ts';
import { SnapshotStream } from '../../runtime/snapshot/snapshot-stream.ts';

type Sleep = (ms: number) => Promise<unknown>;
type Persist = (sink: SnapshotSink, sleep: Sleep) => unknown;

const BYTES = utf8('["partial"]');
const LATE = 'must await all its writes';

const closeInFinally: Persist = async (sink) => {
  try {
    await sink.write(BYTES);
    throw new Error('cannot encode');
  } finally {
    await sink.close();
  }
};

const writeInCallback: Persist = (sink, sleep) => void sleep(20).then(() => sink.write(BYTES));

const MISTAKES: [string, Persist, string][] = [
  ['closes its sink in a finally block, and throws', closeInFinally, 'cannot encode'],
  [
    'closes its sink, and returns an error',
    (sink) => sink.close().then(() => new Error('cannot encode')),
    'cannot encode',
  ],
  [
    'ignores a write that failed after close()',
    (sink) => sink.close().then(() => sink.write(BYTES).catch(() => {})),
    LATE,
  ],
  ['writes in a callback', writeInCallback, LATE],
  [
    'returns after starting its first write',
    (sink, sleep) => {
      const writing = sink.write(BYTES).then(() => sleep(20));
      void writing.then(() => sink.write(BYTES));
    },
    LATE,
  ],
];

class CustomFSM extends ListFSM {
  persist: ((sink: SnapshotSink) => unknown) | null = null;

  override snapshot(): FSMSnapshot {
    const { persist } = this;
    return persist === null ? super.snapshot() : { persist, release() {} };
  }
}

/** A sole voter with one good snapshot, later commands, and the given `persist` from now on. */
async function start(persist: Persist, config: Partial<Config> = {}) {
  const fsm = new CustomFSM();
  const cluster = await startWithLeader(1, { fsm, config: { trailingLogs: 0, ...config } });
  const { time, raft, leader } = cluster;
  await applyMany(cluster, leader, 2);
  await time.result(raft.snapshot());
  await applyMany(cluster, leader, 3);
  // As with an asynchronous function that nobody awaits, no error reaches the node this way.
  const quiet = (sink: SnapshotSink): SnapshotSink => ({
    ...sink,
    write: (chunk) => sink.write(chunk).catch(() => 0),
  });
  fsm.persist = (sink) => persist(quiet(sink), (ms) => time.clock.sleep(ms));
  return { ...cluster, before: await leader.snaps.list(), firstIndex: leader.store.firstIndex() };
}

describe('a snapshot on a running node', () => {
  it.each(MISTAKES)('is not stored if persist() %s', async (_, persist, message) => {
    const { nodes, time, raft, leader, before } = await start(persist);
    expect((await time.error(raft.snapshot()))?.message).toContain(message);
    expect(await leader.snaps.list()).toEqual(before);
    await time.result(leader.stop());
    leader.prepareRestart();
    await leader.start();
    await nodes.waitForConvergence(5);
    await nodes.close();
  });

  it.each<[string, Persist, number]>([
    ['writes nothing', () => {}, 0],
    ['does not await its only write', (sink) => void sink.write(BYTES), BYTES.length],
    [
      "cancels its closed sink, as Go's defer does",
      async (sink) => {
        await sink.write(BYTES);
        await sink.close();
        await sink.cancel();
      },
      BYTES.length,
    ],
  ])('is stored if persist() %s', async (_, persist, size) => {
    const { nodes, time, raft, leader } = await start(persist);
    await time.result(raft.snapshot());
    expect(await leader.snaps.list()).toMatchObject([{ index: raft.lastIndex(), size }]);
    await nodes.close();
  });

  it.each<[string, Persist]>([
    ['closes an empty sink', (sink) => sink.close()],
    ['awaits its writes', (sink) => sink.write(BYTES)],
  ])('is not held back if persist() %s', async (_, persist) => {
    const { nodes, time, raft } = await start(persist);
    expect(await time.error(raft.snapshot(), 50)).toBeNull();
    await nodes.close();
  });

  it('keeps the log, and is the last one, if a write arrives while it is stored', async () => {
    let late = (): void => {};
    const { nodes, time, raft, leader, firstIndex } = await start((sink) => {
      late = () => void sink.write(BYTES);
      return sink.write(BYTES);
    });
    beforeNextSinkCloses(leader, () => late());
    expect((await time.error(raft.snapshot()))?.message).toContain(LATE);
    const stored = await leader.snaps.list();
    await applyMany({ time }, leader, 1);
    expect((await time.error(raft.snapshot()))?.message).toContain(LATE);
    expect(await leader.snaps.list()).toEqual(stored);
    expect(leader.store.firstIndex()).toBe(firstIndex);
    await nodes.close();
  });
});

describe('a write after the snapshot was stored', () => {
  async function writeLate(chunk: Uint8Array) {
    let write = async (): Promise<unknown> => 0;
    const cluster = await start((sink) => {
      write = () => sink.write(chunk);
      return sink.write(BYTES);
    });
    await cluster.time.result(cluster.raft.snapshot());
    await write();
    return cluster;
  }

  it('shows in the status at once, and for the rest of the run', async () => {
    const { nodes, time, raft } = await writeLate(BYTES);
    const failure = { code: 'ERR_SNAPSHOT_CLOSED', summary: expect.stringContaining('partial') };
    expect(raft.status().snapshotFailure).toMatchObject({ ...failure, count: 1 });
    for (let round = 0; round < 2; round += 1) await time.error(raft.snapshot());
    expect(raft.status().snapshotFailure).toMatchObject({ ...failure, count: 2 });
    await nodes.close();
  });

  it('is harmless if it is empty', async () => {
    const { nodes, time, raft } = await writeLate(new Uint8Array());
    expect(raft.status().snapshotFailure).toBeNull();
    expect(await time.error(raft.snapshot())).toBeNull();
    await nodes.close();
  });
});

describe('the first requested snapshot of a run', () => {
  const leaveOpen: Persist = (sink) => sink.write(BYTES);

  it('keeps the log if the sink is left open, until the next snapshot', async () => {
    const { nodes, time, raft, leader, firstIndex } = await start(leaveOpen);
    await applyMany({ time }, leader, 1);
    const { index } = (await leader.snaps.list())[0] ?? { index: 0 };
    await time.result(raft.snapshot());
    await time.pass(5000);
    expect(firstIndex).toBe(index + 1);
    expect(leader.store.firstIndex()).toBe(firstIndex);
    await time.result(raft.snapshot());
    expect(leader.store.firstIndex()).toBe(0);
    await nodes.close();
  });

  it('compacts up to the previous snapshot, so that short runs do not fill the disk', async () => {
    const { nodes, time, raft, leader } = await start(leaveOpen);
    await time.result(raft.snapshot());
    const previousIndex = raft.lastIndex();
    const { fsm } = leader;
    await time.result(leader.stop());
    leader.prepareRestart(fsm);
    await time.result(leader.start());
    await nodes.leader();
    await applyMany({ time }, leader, 1);
    await time.result(leader.raft.snapshot());
    expect(leader.store.firstIndex()).toBe(previousIndex + 1);
    await nodes.close();
  });

  it('fails a second request that follows at once, if a write arrives 800 ms late', async () => {
    const { nodes, time, raft, leader, firstIndex } = await start(
      async (sink, sleep) => {
        await sink.write(BYTES);
        void sleep(800).then(() => sink.write(BYTES));
      },
      { snapshotInterval: 120_000 },
    );
    await time.result(raft.snapshot());
    expect((await time.error(raft.snapshot()))?.message).toContain(LATE);
    expect(leader.store.firstIndex()).toBe(firstIndex);
    await nodes.close();
  });
});

describe('the first periodic snapshot', () => {
  const periodic = (snapshotInterval: number) => ({ snapshotInterval, snapshotThreshold: 1 });

  it('fails, and keeps the log, if a write arrives 800 ms late', async () => {
    const { nodes, time, raft, leader, before, firstIndex } = await start(async (sink, sleep) => {
      await sink.write(BYTES);
      void sleep(800).then(() => sink.write(BYTES));
    }, periodic(3000));
    await time.until(() => raft.status().snapshotFailure !== null);
    await time.pass(1000);
    expect(await leader.snaps.list()).toEqual(before);
    expect(leader.store.firstIndex()).toBe(firstIndex);
    await nodes.close();
  });

  it.each([
    [600, 'open', 200],
    [6000, 'open', 1000],
    [6000, 'closed', 0],
  ])('with an interval of %i ms and the sink left %s, waits %i ms', async (ms, left, holdMs) => {
    let returnedMs = 0;
    const { nodes, time, leader } = await start(async (sink) => {
      await sink.write(BYTES);
      if (left === 'closed') await sink.close();
      returnedMs = time.clock.monotonicMs();
    }, periodic(ms));
    const { fsm } = leader;
    await time.result(leader.stop());
    leader.prepareRestart(fsm);
    await time.result(leader.start());
    await nodes.leader();
    // Only the first one waits.
    for (const expectedMs of [holdMs, 0]) {
      await applyMany({ time }, leader, 1);
      const index = String(leader.raft.lastIndex());
      await time.until(() => leader.raft.stats()['last_snapshot_index'] === index);
      expect(time.clock.monotonicMs() - returnedMs).toBeCloseTo(expectedMs, -2);
    }
    await nodes.close();
  });
});

const sleep: Sleep = (ms) => new Promise((resume) => setTimeout(resume, ms));

const writeAfterHeader: Persist = async (sink, sleep) => {
  await sink.write(BYTES);
  void sleep(0)
    .then(() => sleep(0))
    .then(() => sleep(0))
    .then(() => sink.write(BYTES));
};

it.each<[string, Persist, string]>([
  ...MISTAKES,
  ['awaits only its header', writeAfterHeader, LATE],
])('fails a recovery whose persist() %s', async (_, persist, message) => {
  const { node, store, snaps } = await stoppedNode();
  const fsm = new CustomFSM();
  fsm.persist = (sink) =>
    persist({ ...sink, write: (chunk) => sink.write(chunk).catch(() => 0) }, () => sleep(0));
  const config = { ...node.config, clock: systemClock };
  await expect(
    recoverCluster(config, fsm, store, store, snaps, node.transport, voters('a')),
  ).rejects.toThrow(message);
  expect(await snaps.list()).toEqual([]);
  expect(store.lastIndex()).toBe(4);
});

it.each<[Persist, string]>([
  [closeInFinally, 'cannot encode'],
  [(sink) => void sleep(0).then(() => sink.write(BYTES).catch(() => {})), LATE],
])('fails the stream of a backup instead of ending it early: %#', async (persist, message) => {
  const snapshot = { persist: (sink: SnapshotSink) => persist(sink, sleep), release() {} };
  const stream = new SnapshotStream(snapshot, new LateCalls(systemClock));
  await expect(allBytes(stream.chunks())).rejects.toThrow(message);
});

it('recovers an empty state on a stopped clock and fake timers', async () => {
  const { node, store, snaps } = await stoppedNode();
  const fsm = new CustomFSM();
  fsm.persist = () => {};
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const config = { ...node.config, clock: new ManualClock() };
  await recoverCluster(config, fsm, store, store, snaps, node.transport, voters('a'));
  expect(await snaps.list()).toMatchObject([{ size: 0 }]);
});

it('waits for a late write even if another persist() ends at the same time', async () => {
  const { time } = new TestCluster();
  const lateCalls = new LateCalls(time.clock);
  const run = (persist: (sink: SnapshotSink) => unknown) =>
    persistInto(new MemorySink(), { persist, release() {} }, undefined, undefined, lateCalls);
  const healthy = run((sink) => void sink.close());
  const late = run(
    (sink) =>
      void time.clock
        .sleep(20)
        .then(() => sink.write(BYTES))
        .catch(() => {}),
  );
  const [, result] = await time.result(Promise.allSettled([healthy, late]));
  expect(result).toMatchObject({ reason: { message: expect.stringContaining(LATE) } });
});
