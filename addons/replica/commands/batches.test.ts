import { describe, expect, it, vi } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newNode } from '../../../dev/fixtures/core.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { nameOfEntry, reportApplyFailure } from '../../../raft/apply-failure.ts';
import { positionAfter } from '../../../raft/durable/position.ts';
import { capabilitiesOf } from '../../../raft/fsm-capabilities.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { FsmLoop } from '../../../raft/runtime/fsm/fsm-loop.ts';
import type { TypedLog } from '../../../raft/typed/typed-values.ts';
import { persistToBytes } from '../../../testing/fake/fake-snapshot.ts';
import { BuiltInMachine } from './built-in.ts';
import { type Entry, encodeEntry } from './entry.ts';
import { ReplicatedFSM, type ReplicatedFSMOptions } from './replicated-fsm.ts';
import type { AnyMachine } from './state-machine.ts';

/** Creates an FSM. `events` records its calls to the session, listeners and runner, in order. */
async function start(machines: Record<string, AnyMachine>, more?: Partial<ReplicatedFSMOptions>) {
  const events: string[] = [];
  const responses: unknown[] = [];
  const fsm = new ReplicatedFSM({
    server: 'a',
    machines,
    logger: silentLogger,
    isHeld: () => false,
    clock: { monotonicMs: () => 0, afterIO() {} },
    notifyClient(input) {
      if (input.kind !== 'accepted') return void events.push(input.kind);
      events.push(`${input.outcome.kind} ${input.entry.number}`);
      if (input.outcome.kind === 'applied') responses.push(input.outcome.response);
    },
    applied: (_, { index }) => void events.push(`heard ${index}`),
    expired: () => events.push('expired'),
    restored: () => events.push('restored'),
    outdated: ({ code }) => events.push(code),
    configured() {},
    versionsChanged() {},
    ...more,
  });
  const { databases } = capabilitiesOf(fsm);
  for (const database of databases?.all ?? []) await database.open();
  return { fsm, databases, told: events, responses };
}

const own = { server: 'a', session: 'one' };

/** A command whose payload is its own sequence number. */
function command(number: number, machine = '', token: number | null = null): Entry {
  const data = msgpackCodec.encode(number);
  return { kind: 'command', ...own, number, machine, version: 1, data, token };
}

const tick = (number: number): Entry => ({ kind: 'tick', tick: number, elapsedMs: 100 });

/** Entry 1 opens the session. */
function logsOf(entries: readonly Entry[], version = 1): Log[] {
  const machines = ['', 'x', 'y'].map((name) => [name, version] as const);
  const all: Entry[] = [{ kind: 'open', ...own, replaces: '', machines }, ...entries];
  const fixed = { term: 1, type: LogType.LogCommand, extensions: null, appendedAt: ZERO_TIME };
  return all.map((entry, at) => ({ ...fixed, index: at + 1, data: encodeEntry(entry) }));
}

function list() {
  const machine = {
    items: [] as unknown[],
    apply: (item: unknown) => machine.items.push(item),
    snapshot: () => machine.items,
    async restore(items: AsyncIterable<unknown>) {
      machine.items = [];
      for await (const item of items) machine.items.push(item);
    },
  };
  return machine;
}

async function* streamOf(chunks: readonly Uint8Array[]) {
  yield* chunks;
}

function fail(): never {
  throw new Error('no');
}

describe('a machine with applyBatch', () => {
  it('receives consecutive accepted commands in one call, preserving log order', async () => {
    const batches: unknown[][] = [];
    const applyBatch = (logs: readonly TypedLog<unknown>[]) => {
      batches.push(logs.map((one) => one.command));
      return logs.map(({ log }) => log.index);
    };
    const {
      fsm,
      told: events,
      responses,
    } = await start({ '': { ...list(), applyBatch }, x: list() });
    const results = fsm.applyBatch(
      logsOf([
        ...[command(1), command(2), command(3, 'x'), command(4), tick(1), command(5)],
        ...[command(5), command(6), command(7, '', 99), command(8)],
      ]),
    );
    expect(results).toHaveLength(11); // an array, not a promise
    expect(batches).toEqual([[1, 2], [4], [5], [6], [8]]);
    expect(responses).toEqual([2, 3, 1, 5, 7, 9, 11]);
    expect(events.filter((text) => !text.startsWith('heard')).join()).toBe(
      'session,applied 1,applied 2,applied 3,applied 4,applied 5,session,applied 6,' +
        'not-applied 7,applied 8',
    );
  });

  it('returns copies of the responses to callers', async () => {
    const state = { count: 1 };
    const { fsm, responses } = await start({ '': { ...list(), applyBatch: async () => [state] } });
    await fsm.applyBatch(logsOf([command(1)]));
    state.count = 2;
    expect(responses).toEqual([{ count: 1 }]);
  });

  it.each([
    ['expected 2, got 1', [1]],
    ['not promises', [1, Promise.resolve(2)]],
  ])('stops the replica on invalid responses: %s', async (text, responses) => {
    const { fsm } = await start({ '': { ...list(), applyBatch: () => responses } });
    expect(() => fsm.applyBatch(logsOf([command(1), command(2)]))).toThrow(text);
  });
});

describe('a batch of entries', () => {
  const logs = logsOf([command(1), command(2, 'x'), command(3, 'x'), command(4)]);
  const failsAt2 = (number: unknown) => number === 2 && fail();
  const one = `entry ${logs.map(nameOfEntry)[2]} `;

  it.each([
    ['apply throws', { apply: failsAt2 }, one],
    ['apply rejects', { apply: async (number: unknown) => failsAt2(number) }, one],
    ['parseCommand throws', { parseCommand: failsAt2 }, one],
    ['applyBatch throws', { applyBatch: fail }, 'entries 3 to 4'],
  ])('names the failing entries in the error if %s', async (_, methods, expected) => {
    const { fsm } = await start({ '': list(), x: { ...list(), ...methods } });
    const thrown = await (async () => fsm.applyBatch(logs))().catch((error: unknown) => error);
    expect(reportApplyFailure(logs, thrown, silentLogger).message).toContain(expected);
  });

  it('yields to the event loop between slow commands', async () => {
    const machine = list();
    const pausedAfter: number[] = [];
    const afterIO = (resume: () => void): void => {
      pausedAfter.push(machine.items.length);
      resume();
    };
    const clock = { monotonicMs: () => 3 * machine.items.length, afterIO };
    const { fsm } = await start({ '': machine }, { clock });
    await fsm.applyBatch(logsOf([1, 2, 3, 4, 5].map((number) => command(number))));
    expect(pausedAfter).toEqual([2, 2, 4, 4]); // Each yield takes two turns.
  });

  it.each([1, 2, 3])('is reported if command %i blocks in a batch that yields', async (slow) => {
    let nowMs = 0;
    const clock = { ...systemClock, monotonicMs: () => nowMs };
    const apply = async (number: unknown): Promise<void> => {
      await null;
      nowMs += number === slow ? 700 : 10;
    };
    const { fsm } = await start({ '': { ...list(), apply } }, { clock });
    const store = new HookedStore();
    store.inner.storeLogs(logsOf([1, 2, 3].map((number) => command(number))));
    const warn = vi.fn();
    const node = newNode({ log: [], logger: { ...silentLogger, warn } });
    const loop = new FsmLoop(newContext({ fsm, store, clock, node }), () => {});
    loop.applyUpTo(4);
    await loop.untilFinished(4);
    expect(warn.mock.calls.map(([fields]) => fields)).toEqual([
      { method: 'applyBatch', index: 1, 'last-index': 4, 'duration-ms': 700 },
    ]);
  });
});

describe('durable machines', () => {
  const logs = logsOf([command(1), command(2, 'x'), command(3, 'y'), command(4), command(5, 'x')]);

  /** The main machine and `x` are on disk, `y` is in memory. */
  async function mixed(main = new SimulatedDatabase<unknown>(), x = new SimulatedDatabase()) {
    const y = list();
    return { main, x, y, ...(await start({ '': main.machine(), x: x.machine(), y })) };
  }

  async function snapshotInMemory(entries = logs, version = 1): Promise<Uint8Array> {
    const { fsm } = await start({ '': { ...list(), version }, x: list(), y: list() });
    await fsm.applyBatch(entries);
    return persistToBytes(await fsm.snapshot());
  }

  it('skip already applied commands after a restart, while sessions are replayed', async () => {
    const before = await mixed();
    await before.fsm.applyBatch(logs);
    before.x.losePower(1);
    const { fsm, main, x, y, told: events } = await mixed(before.main, before.x);
    const sentAgain = logs.slice(1).map((log) => ({ ...log, index: log.index + 5 }));
    await fsm.applyBatch([...logs, ...sentAgain]);
    expect([main.items, x.items, y.items]).toEqual([[1, 4], [2, 5], [3]]);
    const heard = [2, 3, 4, 5, 6].map((index) => `heard ${index}`);
    expect(events.filter((text) => text.startsWith('heard'))).toEqual(heard);
    const positions = logs.slice(4).map((log, at) => positionAfter(log, at === 0 ? '' : 'x'));
    expect([main.position, x.position]).toEqual(positions);
  });

  it('release in-memory machine snapshots immediately, because snapshots can overlap', async () => {
    const release = vi.fn();
    const snapshot = () => Object.assign([1], { release });
    const y = { ...list(), immutableItems: true, snapshot };
    const { fsm, databases } = await start({ '': new SimulatedDatabase().machine(), y });
    await fsm.applyBatch(logsOf([command(1, 'y')]));
    const open = [await fsm.snapshot(), await databases?.snapshot()];
    expect(release).toHaveBeenCalledTimes(open.length);
  });

  it('receive a tick only if it expires something, and not again on replay', async () => {
    const database = new SimulatedDatabase<unknown>();
    const entries = logsOf([command(1), tick(1), tick(2), tick(3)]);
    const positions: string[] = [];
    const timed = () => {
      const machine: AnyMachine = Object.create(BuiltInMachine.prototype);
      return Object.assign(machine, database.machine(), {
        hasExpiredItems: (fromMs: number) => fromMs === 100,
        position: () => positions.at(-1) ?? database.position,
        expire: (_fromMs: number, _log: Log, position: string) => positions.push(position) > 0,
      });
    };
    const first = await start({ '': timed() });
    const expected = entries.slice(3, 4);
    await first.fsm.applyBatch(entries);
    const second = await start({ '': timed() });
    await second.fsm.applyBatch(entries);
    expect(positions).toEqual(expected.map((log) => positionAfter(log, '')));
    expect([first, second].map(({ told: events }) => events.includes('expired'))).toEqual([
      true,
      false,
    ]);
    expect(second.fsm.time.timeMs).toBe(300);
  });

  it('write the same full snapshot as in-memory machines, and no items in a checkpoint', async () => {
    const { fsm, databases, main, x } = await mixed();
    await fsm.applyBatch(logs);
    const checkpoint = await persistToBytes(await fsm.snapshot());
    expect(main.steps).not.toContain('snapshot');
    const full = databases && (await persistToBytes(await databases.snapshot()));
    expect(full).toEqual(await snapshotInMemory());
    expect([main.openSnapshots, x.openSnapshots]).toEqual([0, 0]);
    const next = await mixed(main, x);
    await next.fsm.restore(streamOf([checkpoint]));
    expect(next.y.items).toEqual([3]);
    expect(next.told).toEqual(['session', 'resend', 'restored']);
  });

  it('are staged only if the snapshot includes them, and report the restore after the swap', async () => {
    const { fsm, databases, main, x, y, told: events } = await mixed();
    await fsm.applyBatch(logs.slice(0, 2));
    events.length = 0;
    const bytes = await snapshotInMemory(logsOf([command(1), command(2, 'y'), command(3)]));
    const inMemory = (await databases?.stage(streamOf([bytes]))) ?? [];
    expect([main.items, y.items]).toEqual([[1], []]);
    await fsm.restore(streamOf(inMemory));
    for (const one of databases?.used() ?? []) await one.swap({ index: 9, term: 2, id: 'new' });
    expect([main.items, x.steps, y.items, events]).toEqual([[1, 3], ['position'], [2], []]);
    databases?.swapped();
    expect(events).toEqual(['session', 'resend', 'restored']);
  });

  it('reject a snapshot that predates their first command', async () => {
    const { fsm, databases } = await mixed();
    await fsm.applyBatch(logs);
    const bytes = await snapshotInMemory(logs.slice(0, 2));
    const inMemory = (await databases?.stage(streamOf([bytes]))) ?? [];
    await expect(fsm.restore(streamOf(inMemory))).rejects.toThrow('"x", which already has state');
  });

  it('fail staging if the rest of the snapshot is invalid', async () => {
    const bytes = await snapshotInMemory();
    const { databases } = await mixed();
    await expect(databases?.stage(streamOf([bytes, Uint8Array.of(0, 1)]))).rejects.toThrow(
      'unexpected trailing',
    );
    const y = { ...list(), parseItem: fail };
    const strict = await start({ '': new SimulatedDatabase().machine(), x: list(), y });
    await expect(strict.databases?.stage(streamOf([bytes]))).rejects.toThrow(/^no$/);
  });

  it('stay untouched when a snapshot requires newer code and stops the replica', async () => {
    const { fsm, databases, main, x, told: events } = await mixed();
    const bytes = await snapshotInMemory(logsOf([command(1)], 2), 2);
    const inMemory = (await databases?.stage(streamOf([bytes]))) ?? [];
    await expect(fsm.restore(streamOf(inMemory))).rejects.toThrow('version 2 is active');
    expect([...main.steps, ...x.steps, ...events]).toEqual([
      ...['position', 'position'],
      'ERR_MACHINE_VERSION',
    ]);
  });

  it.each([
    ['"x" is in memory, but was on disk at the last checkpoint', list],
    ['"y" is on disk, but was in memory', () => new SimulatedDatabase().machine()],
  ])(
    'cannot switch between memory and disk, even via an older snapshot: %s',
    async (text, make) => {
      const before = await mixed();
      const older = await persistToBytes(await before.fsm.snapshot());
      await before.fsm.applyBatch(logs);
      const checkpoint = await persistToBytes(await before.fsm.snapshot());
      const outdated = vi.fn();
      const { fsm } = await start(
        { '': before.main.machine(), x: make(), y: make() },
        { outdated },
      );
      await expect(fsm.restore(streamOf([checkpoint]))).rejects.toThrow(text);
      await expect(fsm.restore(streamOf([older]))).rejects.toThrow(text);
      expect(outdated).toHaveBeenCalledOnce();
    },
  );
});
