import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { configurationEntry, newNode, voters } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, logOf, turn } from '../../../dev/fixtures/runtime.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { Configuration } from '../../configuration.ts';
import { ErrNothingNewToSnapshot, ErrRaftShutdown } from '../../errors.ts';
import { type Log, LogType } from '../../ports/log.ts';
import type { OpenSnapshot } from '../../ports/snapshot.ts';
import { FsmLoop, type Replacement } from './fsm-loop.ts';

function setUp({ logs = [] as readonly Log[], count = 0, maxBatch = 64, appliedIndex = 0 } = {}) {
  const fsm = new ListFSM();
  const store = new ExtendedHookedStore();
  store.inner.storeLogs(logs);
  store.inner.storeLogs(Array.from({ length: count }, (_, i) => logOf(i + 1, 1)));
  const fatal: Error[] = [];
  const context = newContext({
    fsm,
    store,
    config: { maxAppendEntries: maxBatch },
    node: newNode({ log: [], commitIndex: appliedIndex }),
    fail: (error) => void fatal.push(error),
  });
  const loop = new FsmLoop(context, () => {});
  return { loop, fsm, fatal, store };
}

function snapshotOf(words: readonly string[]): OpenSnapshot & { readonly closed: () => boolean } {
  let closed = false;
  async function* read() {
    yield new TextEncoder().encode(JSON.stringify(words));
  }
  const chunks = read();
  const reader: AsyncIterable<Uint8Array> = {
    [Symbol.asyncIterator]: () => ({
      next: () => chunks.next(),
      return: async () => {
        closed = true;
        return { done: true, value: undefined };
      },
    }),
  };
  const meta = {
    version: 1,
    id: 'snap',
    index: 9,
    term: 1,
    peers: null,
    configuration: new Configuration(),
    configurationIndex: 1,
    size: 1,
  };
  return { meta, reader, closed: () => closed };
}

function replacing(index: number, term: number, opened: OpenSnapshot): Replacement {
  return { index, term, open: async () => opened, commit: async () => {} };
}

describe('FsmLoop.takeSnapshot', () => {
  it('captures the state between batches, with its last index and term', async () => {
    const logs = [logOf(1, 1), logOf(2, 3), { ...logOf(3, 3), type: LogType.LogNoop }];
    const { loop, fsm } = setUp({ logs });
    loop.applyUpTo(3);
    await turn();
    const { index, term, snapshot } = await loop.takeSnapshot();
    expect([index, term]).toEqual([2, 3]);
    snapshot.release();
    expect(fsm.released).toBe(1);
  });

  const noop = { ...logOf(2, 3), type: LogType.LogNoop };
  const barrier = { ...logOf(2, 3), type: LogType.LogBarrier };
  const change = configurationEntry(2, 3, voters('a'));
  const storing = { storeConfiguration: () => {} };
  const batching = { applyBatch: (logs: readonly Log[]) => logs.map(() => undefined) };

  it.each<[string, Log, object, number]>([
    ['excludes a no-op for a basic FSM', noop, {}, 1],
    ['includes a barrier for a basic FSM', barrier, {}, 2],
    ['excludes a configuration for a basic FSM', change, {}, 1],
    ['includes a configuration for a ConfigurationStore', change, storing, 2],
    ['includes a configuration for a batching FSM', change, batching, 2],
    ['includes a barrier for a batching FSM', barrier, batching, 2],
  ])('returns a snapshot index that %s', async (_what, last, methods, index) => {
    const { loop, fsm } = setUp({ logs: [logOf(1, 3), last] });
    Object.assign(fsm, methods);
    loop.applyUpTo(2);
    await turn();
    expect((await loop.takeSnapshot()).index).toBe(index);
  });

  it('waits for the current batch to finish', async () => {
    const { loop, fsm } = setUp({ count: 8, maxBatch: 4 });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    loop.applyUpTo(8);
    await turn();
    const taken = loop.takeSnapshot();
    gate.open();
    expect((await taken).index).toBe(4);
  });

  it('rejects if nothing has been applied since startup', async () => {
    await expect(setUp({ appliedIndex: 7 }).loop.takeSnapshot()).rejects.toBe(
      ErrNothingNewToSnapshot,
    );
  });

  it('rejects without stopping the node if snapshot() throws', async () => {
    const { loop, fsm, fatal } = setUp({ count: 2 });
    loop.applyUpTo(1);
    await turn();
    fsm.snapshot = () => {
      throw new Error('too busy');
    };
    await expect(loop.takeSnapshot()).rejects.toThrow('failed to start snapshot: too busy');
    loop.applyUpTo(2);
    await turn();
    expect([fsm.indexes, fatal]).toEqual([[1, 2], []]);
  });
});

describe('FsmLoop.restore', () => {
  it('waits for earlier entries, and replaces the state', async () => {
    const { loop, fsm } = setUp({ count: 4 });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    loop.applyUpTo(4);
    const restored = loop.restore(replacing(9, 2, snapshotOf(['x', 'y'])));
    await turn();
    expect(fsm.restores).toBe(0);
    gate.open();
    await restored;
    expect([fsm.applied, loop.fsmIndex]).toEqual([['x', 'y'], 9]);
    const { index, term } = await loop.takeSnapshot();
    expect([index, term]).toEqual([9, 2]);
  });

  it('does not wait for the startup replay to finish', async () => {
    const { loop, fsm } = setUp({ count: 4, appliedIndex: 4, maxBatch: 1 });
    const gate = new Gate();
    const begun: number[] = [];
    fsm.onApply = ({ index }) => {
      begun.push(index);
      return gate.pass();
    };
    await turn();
    const restored = loop.restore(replacing(9, 2, snapshotOf(['x', 'y'])));
    gate.open();
    await restored;
    expect([begun, fsm.applied, loop.fsmIndex]).toEqual([[1], ['x', 'y'], 9]);
  });

  it('waits for queued entries after a rollback to before the startup index', async () => {
    const { loop, fsm } = setUp({ count: 4, appliedIndex: 4 });
    await loop.restore(replacing(2, 1, snapshotOf([])));
    const applied: number[] = [];
    fsm.onApply = ({ index }) => void applied.push(index);
    loop.applyUpTo(4);
    await loop.restore(replacing(9, 2, snapshotOf([])));
    expect(applied).toEqual([3, 4]);
  });

  it('resumes applying entries after the snapshot index', async () => {
    const { loop, fsm, store } = setUp({ count: 2 });
    await loop.restore(replacing(9, 1, snapshotOf([])));
    store.inner.storeLogs([logOf(10, 1)]);
    loop.applyUpTo(10);
    await turn();
    expect(fsm.indexes).toEqual([10]);
  });

  it('closes the reader and reports the snapshot ID on failure', async () => {
    const { loop, fsm } = setUp();
    const opened = snapshotOf([]);
    fsm.restore = () => Promise.reject(new Error('bad bytes'));
    await expect(loop.restore(replacing(9, 1, opened))).rejects.toThrow(
      'failed to restore snapshot snap: bad bytes',
    );
    expect(opened.closed()).toBe(true);
  });
});

describe('FsmLoop.stop', () => {
  it('rejects waiting tasks, and waits for the call in progress', async () => {
    const { loop, fsm } = setUp({ count: 10 });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    loop.applyUpTo(10);
    await turn();
    const index = loop.untilFinished(10);
    const taken = loop.takeSnapshot();
    const restore = loop.restore(replacing(11, 1, snapshotOf([])));
    let isStopped = false;
    const stopped = loop.stop(ErrRaftShutdown).then(() => {
      isStopped = true;
    });
    for (const wait of [index, taken, restore]) await expect(wait).rejects.toEqual(ErrRaftShutdown);
    await turn();
    expect(isStopped).toBe(false);
    gate.open();
    await stopped;
  });

  it('applies no more entries, even from the current batch', async () => {
    const { loop, fsm } = setUp({ count: 10 });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    loop.applyUpTo(10);
    await turn();
    const stopped = loop.stop(ErrRaftShutdown);
    gate.open();
    await stopped;
    expect(fsm.indexes).toEqual([1]);
  });
});

it('applies nothing more after a restore has failed', async () => {
  const { loop, fsm } = setUp({ count: 3, appliedIndex: 3 });
  const keep = () => Promise.reject(new RaftError('ERR_STORE_FAILED', 'EIO'));
  const restored = loop.restore({ ...replacing(9, 1, snapshotOf(['new'])), commit: keep });
  await expect(restored).rejects.toThrow('EIO');
  await turn();
  expect(fsm.applied).toEqual(['new']);
});
