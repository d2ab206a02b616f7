import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { configurationEntry, newNode, voters } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore, type HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, ListFSM, logOf, turn, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import type { Configuration } from '../../configuration.ts';
import { ErrRaftShutdown } from '../../errors.ts';
import { EntryFuture, SettableFuture } from '../../future.ts';
import type { FSM } from '../../ports/fsm.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { InFlightEntries } from '../shared/pending-replies.ts';
import { FsmLoop } from './fsm-loop.ts';

interface Options {
  readonly fsm?: FSM;
  readonly logs?: readonly Log[];
  readonly count?: number;
  readonly maxBatch?: number;
  readonly store?: HookedStore;
  readonly time?: VirtualTime;
  readonly appliedIndex?: number;
}

function setUp(options: Options = {}) {
  const { fsm = new ListFSM(), maxBatch = 64, time = new VirtualTime() } = options;
  const { store = new ExtendedHookedStore(), appliedIndex = 0, count = 0 } = options;
  const commands = Array.from({ length: count }, (_, i) => logOf(i + 1, 1));
  store.inner.storeLogs(options.logs ?? commands);
  const fatal: Error[] = [];
  const inFlight = new InFlightEntries();
  const context = newContext({
    fsm,
    store,
    inFlight,
    clock: time.clock,
    config: { maxAppendEntries: maxBatch },
    node: newNode({ log: [], commitIndex: appliedIndex }),
    fail: (error) => void fatal.push(error),
  });
  const loop = new FsmLoop(context, () => {});
  return { loop, fsm, inFlight, fatal, store, time };
}

function listSetUp(options: Omit<Options, 'fsm'> = {}) {
  const fsm = new ListFSM();
  return { ...setUp({ ...options, fsm }), fsm };
}

const upTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

describe('FsmLoop.applyUpTo', () => {
  it('applies each entry once, in order, and resolves its future', async () => {
    const { loop, fsm, inFlight } = listSetUp({ count: 100 });
    const future = new EntryFuture();
    inFlight.push(70, future, 1);
    loop.applyUpTo(30);
    await turn();
    loop.applyUpTo(100);
    await turn();
    expect(fsm.indexes).toEqual(upTo(100));
    expect(loop.fsmIndex).toBe(100);
    expect([await future, future.outcome(), future.index()]).toEqual([70, 'applied', 70]);
  });

  it('throws if the index is already enqueued', () => {
    const { loop } = setUp({ count: 10 });
    loop.applyUpTo(5);
    expect(() => loop.applyUpTo(5)).toThrow('expected an index above 5, got 5');
  });

  it('calls an async FSM in order, one entry at a time', async () => {
    const { loop, fsm } = listSetUp({ count: 10, maxBatch: 4 });
    const gate = new Gate();
    let maxConcurrent = 0;
    fsm.onApply = () => {
      const passed = gate.pass();
      maxConcurrent = Math.max(maxConcurrent, gate.waiting);
      return passed;
    };
    loop.applyUpTo(10);
    for (let i = 0; i < 10; i += 1) {
      await turn();
      expect(fsm.applied).toHaveLength(i);
      gate.releaseOne();
    }
    await turn();
    expect(fsm.indexes).toEqual(upTo(10));
    expect(maxConcurrent).toBe(1);
  });

  it('applies entries read from an async store', async () => {
    const { loop, fsm, store } = listSetUp({ count: 10, maxBatch: 4 });
    store.onRead = () => Promise.resolve();
    loop.applyUpTo(10);
    await turn();
    expect(fsm.indexes).toEqual(upTo(10));
  });

  it('passes only commands to the FSM, but settles all futures', async () => {
    const noop = { ...logOf(1, 1), type: LogType.LogNoop };
    const barrier = { ...logOf(3, 1), type: LogType.LogBarrier };
    const logs = [noop, configurationEntry(2, 1, voters('a')), barrier, logOf(4, 1)];
    const { loop, fsm, inFlight } = listSetUp({ logs });
    const futures = upTo(4).map((index) => {
      const future = new EntryFuture();
      inFlight.push(index, future, 1);
      return future;
    });
    loop.applyUpTo(4);
    expect(await Promise.all(futures)).toEqual([undefined, undefined, undefined, 1]);
    expect(fsm.indexes).toEqual([4]);
  });

  it('passes configurations to storeConfiguration in log order, with their index', async () => {
    const logs = [logOf(1, 1), configurationEntry(2, 1, voters('a', 'b')), logOf(3, 1)];
    const calls: string[] = [];
    const fsm = Object.assign(new ListFSM(), {
      async storeConfiguration(index: number, { servers }: Configuration) {
        await turn();
        calls.push(`${index}: ${servers.map(({ id }) => id)}`);
      },
      apply(log: Log) {
        calls.push(`${log.index}`);
      },
    });
    const { loop } = setUp({ fsm, logs });
    loop.applyUpTo(3);
    await loop.untilFinished(3);
    expect(calls).toEqual(['1', '2: a,b', '3']);
  });
});

describe('FsmLoop with a batching FSM', () => {
  function batching(respond: (logs: readonly Log[]) => readonly unknown[] | Promise<unknown[]>) {
    const batches: number[][] = [];
    const fsm = Object.assign(new ListFSM(), {
      applyBatch(logs: readonly Log[]) {
        batches.push(logs.map(({ index }) => index));
        return respond(logs);
      },
    });
    return { fsm, batches };
  }

  it('batches commands and configurations, up to maxAppendEntries at a time', async () => {
    const logs = [
      { ...logOf(1, 1), type: LogType.LogNoop },
      configurationEntry(2, 1, voters('a')),
      logOf(3, 1),
      { ...logOf(4, 1), type: LogType.LogBarrier },
      logOf(5, 1),
      logOf(6, 1),
    ];
    const { fsm, batches } = batching((some) => some.map(({ index }) => `r${index}`));
    const { loop, inFlight } = setUp({ fsm, logs, maxBatch: 4 });
    const futures = upTo(6).map((index) => {
      const future = new EntryFuture();
      inFlight.push(index, future, 1);
      return future;
    });
    loop.applyUpTo(6);
    const [, change, third, , fifth, sixth] = await Promise.all(futures);
    expect(batches).toEqual([
      [2, 3],
      [5, 6],
    ]);
    expect([change, third, fifth, sixth]).toEqual([undefined, 'r3', 'r5', 'r6']);
  });

  it('passes configurations to applyBatch instead of storeConfiguration', async () => {
    const { fsm, batches } = batching((some) => some.map(() => undefined));
    const calls: number[] = [];
    const both = Object.assign(fsm, {
      storeConfiguration: (index: number) => void calls.push(index),
    });
    const { loop } = setUp({ fsm: both, logs: [configurationEntry(1, 1, voters('a'))] });
    loop.applyUpTo(1);
    await loop.untilFinished(1);
    expect([batches, calls]).toEqual([[[1]], []]);
  });

  it('supports an async applyBatch', async () => {
    const { fsm, batches } = batching(async (some) => some.map(() => 1));
    const { loop } = setUp({ fsm, count: 10, maxBatch: 5 });
    loop.applyUpTo(10);
    await loop.untilFinished(10);
    expect(batches).toEqual([upTo(5), [6, 7, 8, 9, 10]]);
  });

  it('stops the node if applyBatch returns the wrong number of responses', async () => {
    const { fsm } = batching(() => [1]);
    const { loop, fatal } = setUp({ fsm, count: 3 });
    loop.applyUpTo(3);
    await turn();
    expect(fatal.map(({ message }) => message)).toEqual([
      'invalid number of responses: expected 3, got 1',
    ]);
  });
});

describe('FsmLoop failures', () => {
  it.each([
    [
      'throws',
      () => {
        throw new Error('no');
      },
    ],
    ['rejects', () => Promise.reject(new Error('no'))],
  ])('stops the node and applies no more entries if apply %s', async (_, onApply) => {
    const { loop, fsm, fatal } = listSetUp({ count: 5 });
    fsm.onApply = ({ index }) => (index === 3 ? onApply() : undefined);
    loop.applyUpTo(5);
    await turn();
    loop.applyUpTo(6);
    await turn();
    expect(fsm.indexes).toEqual([1, 2]);
    const text = /^the state machine failed to apply entry 3@1:\w{8} \(LogCommand, 4 bytes\): no$/;
    expect(fatal.map(({ message }) => message)).toEqual([expect.stringMatching(text)]);
    await expect(loop.takeSnapshot()).rejects.toEqual(ErrRaftShutdown);
    await expect(loop.untilFinished(5)).rejects.toThrow('no');
  });

  it('stops the node instead of skipping an entry missing from the store', async () => {
    const { loop, fatal, fsm } = listSetUp({ count: 5 });
    loop.applyUpTo(7);
    await turn();
    expect(fsm.indexes).toEqual(upTo(5).slice(0, fsm.indexes.length));
    expect(fatal).toHaveLength(1);
  });
});

describe('FsmLoop with an unknown entry type', () => {
  it.each([6, 200, -1])('stops the node instead of skipping an entry of type %d', async (type) => {
    const unknownEntry = Object.assign(logOf(2, 1), { type });
    const { loop, fsm, fatal, inFlight } = listSetUp({ logs: [logOf(1, 1), unknownEntry] });
    const future = new EntryFuture();
    inFlight.push(2, future, 1);
    loop.applyUpTo(2);
    await turn();
    expect(fatal).toMatchObject([{ code: 'ERR_UNKNOWN_LOG_TYPE' }]);
    expect(fatal[0]?.message).toMatch(`unrecognized log type: ${type}, of entry 2`);
    expect([fsm.indexes.includes(2), inFlight.size]).toEqual([false, 1]);
  });
});

describe('FsmLoop backpressure', () => {
  it('blocks the main loop while more than 128 batches are queued', async () => {
    const { loop, fsm } = listSetUp({ count: 200, maxBatch: 1 });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    expect(loop.applyUpTo(128)).toBeUndefined();
    expect(loop.pendingBatches).toBe(128);
    let hasRoom = false;
    const room = loop.applyUpTo(129)?.then(() => {
      hasRoom = true;
    });
    await turn();
    expect(hasRoom).toBe(false);
    gate.releaseOne();
    await room;
    expect(loop.pendingBatches).toBe(128);
    gate.open();
  });

  it('rejects a blocked caller when the loop stops', async () => {
    const { loop, fsm } = listSetUp({ count: 200, maxBatch: 1 });
    fsm.onApply = new Gate().pass;
    const room = loop.applyUpTo(200);
    void loop.stop(ErrRaftShutdown);
    await expect(room).rejects.toEqual(ErrRaftShutdown);
  });

  it.each([
    ['between batches', 1, 19],
    ['inside a batch', 1024, 15],
  ])('yields to the event loop every few milliseconds, %s', async (_, maxBatch, minTurns) => {
    const time = new VirtualTime();
    const { loop, fsm } = listSetUp({ count: 100, maxBatch, time });
    let turns = 0;
    let nowMs = 0;
    Object.assign(time.clock, {
      monotonicMs: () => nowMs,
      afterIO: (resume: () => void) => {
        turns += 1;
        setImmediate(resume);
      },
    });
    fsm.onApply = () => {
      nowMs += 1;
    };
    loop.applyUpTo(100);
    await loop.untilFinished(100);
    expect(turns).toBeGreaterThanOrEqual(minTurns);
  });
});

describe('FsmLoop.untilFinished', () => {
  it('resolves when the index is applied, not when it is enqueued', async () => {
    const { loop, fsm } = listSetUp({ count: 3 });
    const gate = new Gate();
    fsm.onApply = gate.pass;
    loop.applyUpTo(3);
    let isFinished = false;
    const wait = loop.untilFinished(2)?.then(() => {
      isFinished = true;
    });
    await turn();
    gate.releaseOne();
    await turn();
    expect(isFinished).toBe(false);
    gate.open();
    await wait;
    expect(loop.untilFinished(3)).toBeUndefined();
  });

  it('removes the waiter when its caller cancels', async () => {
    const { loop } = listSetUp({ count: 3 });
    const caller = new SettableFuture<void>();
    let isFinished = false;
    void loop.untilFinished(3, caller)?.then(() => {
      isFinished = true;
    });
    caller.fail(new Error('the client has hung up'));
    loop.applyUpTo(3);
    await turn();
    expect([loop.fsmIndex, isFinished]).toEqual([3, false]);
  });
});
