import { afterEach, describe, expect, it, vi } from 'vitest';
import { TestCluster } from '../../dev/fixtures/runtime.ts';
import { ErrRaftShutdown } from '../../raft/errors.ts';
import { setSliceClock } from '../../raft/fsm-capabilities.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { type TypedStateMachine, typed, typedFSM } from '../../typed.ts';
import { systemClock } from './clock.ts';

type Machine = TypedStateMachine<number, void, unknown>;

const ITEMS = Array.from({ length: 20 }, (_, n) => n);

function fsmWith(overrides: Partial<Machine>) {
  const restore: Machine['restore'] = async (items) => {
    for await (const _ of items);
  };
  return typedFSM({ apply() {}, snapshot: () => ITEMS, restore, ...overrides });
}

async function* stream<T>(items: Iterable<T>): AsyncGenerator<T> {
  yield* items;
}

/** A clock on which each item takes 1 ms. It has no timers, so nothing can sleep on it. */
class WorkClock {
  readonly yieldsMs: number[] = [];
  #nowMs = 0;

  readonly monotonicMs = (): number => this.#nowMs;

  readonly afterIO = (resume: () => void): void => {
    // One yield takes two turns.
    if (this.yieldsMs.at(-1) !== this.#nowMs) this.yieldsMs.push(this.#nowMs);
    setImmediate(resume);
  };

  readonly work = (item: unknown): unknown => {
    this.#nowMs += 1;
    return item;
  };

  *items(): Generator<unknown> {
    for (const item of ITEMS) yield this.work(item);
  }
}

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

describe.each([true, false])('a snapshot with immutableItems: %s', (immutableItems) => {
  it.each(['sync', 'async'])('yields every 5 ms while it encodes %s items', async (kind) => {
    const clock = new WorkClock();
    const snapshot = () => (kind === 'sync' ? clock.items() : stream(clock.items()));
    const fsm = fsmWith({ snapshot, immutableItems });
    setSliceClock(fsm, clock);
    await persistToBytes(await fsm.snapshot());
    expect(clock.yieldsMs).toEqual([5, 10, 15, 20]);
  });

  /** Starts a node whose snapshot reads 50 database pages, and waits 10 ms for each. */
  async function startPagedNode() {
    const cluster = new TestCluster();
    const { time } = cluster;
    const source = { pages: 0, release: vi.fn() };
    async function* pages() {
      for (source.pages = 0; source.pages < 50; source.pages += 1) {
        yield await new Promise((resolve) => time.clock.setTimer(10, () => resolve('page')));
      }
    }
    const snapshot = () => Object.assign(pages(), { release: source.release });
    const fsm = fsmWith({ snapshot, immutableItems });
    await cluster.start(1, () => ({ fsm }));
    const { raft } = await cluster.leader();
    await time.result(typed(raft, fsm).apply(1));
    return { cluster, time, raft, fsm, source };
  }

  it('adds no extra delay when the item iterator already awaits I/O', async () => {
    const { cluster, time, raft } = await startPagedNode();
    const startMs = time.clock.monotonicMs();
    await time.result(raft.snapshot());
    expect(time.clock.monotonicMs() - startMs).toBeCloseTo(500);
    await cluster.close();
  });

  it('stops at shutdown, and leaves the FSM usable', async () => {
    const { time, raft, fsm, source } = await startPagedNode();
    const snapshot = raft.snapshot();
    await time.until(() => source.pages === 3);
    await time.result(raft.shutdown());
    expect(await snapshot.error()).toEqual(ErrRaftShutdown);
    expect(source.pages).toBe(3);
    expect(source.release).toHaveBeenCalledOnce();
    await time.result(fsm.snapshot().then(persistToBytes));
    expect(source.pages).toBe(50);
  });
});

it.each(['restore', 'checkRestore'] as const)('yields every 5 ms in %s', async (method) => {
  const clock = new WorkClock();
  const fsm = fsmWith({ parseItem: clock.work });
  setSliceClock(fsm, clock);
  await fsm[method](stream([await persistToBytes(await fsm.snapshot())]));
  expect(clock.yieldsMs).toEqual([5, 10, 15, 20]);
});

it.each([
  ['yields on the system clock', false, [5, 10, 15, 20]],
  ['does not wait for fake timers', true, []],
])('%s without a node', async (_title, isFake, yieldsMs) => {
  if (isFake) vi.useFakeTimers();
  const clock = new WorkClock();
  vi.spyOn(systemClock, 'monotonicMs').mockImplementation(clock.monotonicMs);
  vi.spyOn(systemClock, 'afterIO').mockImplementation(clock.afterIO);
  await persistToBytes(await fsmWith({ snapshot: () => clock.items() }).snapshot());
  expect(clock.yieldsMs).toEqual(yieldsMs);
});

it('stops pulling items when a write fails', async () => {
  let pulled = 0;
  function* snapshot() {
    for (pulled = 1; pulled < 10; pulled += 1) yield new Uint8Array(70_000);
  }
  const write = () => Promise.reject(ErrRaftShutdown);
  const taken = await fsmWith({ snapshot, immutableItems: true }).snapshot();
  const sink = { id: () => 'test', write, async close() {}, async cancel() {} };
  await expect(taken.persist(sink)).rejects.toEqual(ErrRaftShutdown);
  expect(pulled).toBe(1);
});

it('applies backpressure during a slow restore and stops on a read error', async () => {
  const readAtItem: number[] = [];
  let readBytes = 0;
  const fsm = fsmWith({
    async restore(items) {
      for await (const _ of items) {
        await new Promise(setImmediate);
        readAtItem.push(readBytes);
      }
    },
  });
  const bytes = await persistToBytes(await fsm.snapshot());
  async function* reader() {
    for (readBytes = 1; readBytes < 20; readBytes += 1) yield bytes.slice(readBytes - 1, readBytes);
    throw ErrRaftShutdown;
  }
  await expect(fsm.restore(reader())).rejects.toEqual(ErrRaftShutdown);
  // One format byte, then five bytes per item.
  expect(readAtItem).toEqual([6, 11, 16]);
});
