import { deepStrictEqual } from 'node:assert';
import { describe, expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { TestCluster } from '../../dev/fixtures/runtime.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { type Codec, typed, typedFSM } from '../../typed.ts';
import type { FSM } from '../ports/fsm.ts';
import { copyLog, newLog } from '../ports/log.ts';

class Money {
  readonly #cents: number;

  constructor(cents: number) {
    this.#cents = cents;
  }

  get cents(): number {
    return this.#cents;
  }
}

function listMachine<Item>(list: Item[], immutableItems = false) {
  return {
    immutableItems,
    apply(_command: number) {},
    snapshot: () => [...list],
    async restore(items: AsyncIterable<Item>) {
      list.length = 0;
      for await (const item of items) list.push(item);
    },
  };
}

async function roundTrip(fsm: FSM): Promise<void> {
  const bytes = await persistToBytes(await fsm.snapshot());
  async function* reader() {
    yield bytes;
  }
  await fsm.restore(reader());
}

describe.each([true, false])('a snapshot with immutableItems: %s', (immutableItems) => {
  it.each([
    ['a Money', new Money(500)],
    ['a Set', new Set()],
  ])('fails for %s, identifies the item and keeps the log', async (what, value) => {
    const fsm = typedFSM(
      listMachine(
        [
          ['bob', 1],
          ['ann', { value }],
        ],
        immutableItems,
      ),
    );
    const cluster = await new TestCluster().start(1, () => ({ fsm, config: { trailingLogs: 0 } }));
    const { raft, store, snaps } = await cluster.leader();
    await cluster.time.result(typed(raft, fsm).apply(1));
    const error = await cluster.time.error(raft.snapshot());
    expect(error?.message).toContain(
      `item 1 (key "ann") of the snapshot cannot be encoded: [1].value: ${what}`,
    );
    expect(await snaps.list()).toEqual([]);
    expect(await store.firstIndex()).toBe(1);
    await cluster.close();
  });

  it('passes class instances to and from a custom codec', async () => {
    const codec: Codec = {
      encode: (value) => Uint8Array.of(value instanceof Money ? value.cents : 0),
      decode: ([cents = 0]) => new Money(cents),
    };
    const list = [new Money(100)];
    await roundTrip(typedFSM(listMachine(list, immutableItems), codec));
    expect(list.map(({ cents }) => cents)).toEqual([100]);
  });
});

it('waits for an asynchronous restore before it applies the next command', async () => {
  const cluster = new TestCluster();
  const { time } = cluster;
  let count = 0;
  const fsm = typedFSM({
    apply(amount: number) {
      count += amount;
    },
    snapshot: () => [count],
    async restore(items: AsyncIterable<number>) {
      for await (const item of items) {
        await new Promise<void>((resolve) => time.clock.setTimer(300, resolve));
        count = item;
      }
    },
  });
  await cluster.start(1, () => ({ fsm }));
  const { raft } = await cluster.leader();
  await time.result(typed(raft, fsm).apply(5));
  const snapshot = raft.snapshot();
  await time.result(snapshot);
  const { meta, reader } = await snapshot.open();
  count = 0;
  await time.result(raft.restore(meta, reader));
  await time.result(typed(raft, fsm).apply(1));
  await time.pass(1000);
  expect(count).toBe(6);
  await cluster.close();
});

/** Describes everything that a state machine can observe about a value, including key order. */
function observe(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([key, part]) => [key, observe(part)]);
  const time = value instanceof Date ? value.getTime() : null;
  return [Object.getPrototypeOf(value), time, entries];
}

const anyText = fc.string({
  unit: fc.constantFrom('a', '7', '"', '\\', '\0', 'é', '\ufeff', '\ud83d', '\ude00'),
  size: 'medium',
});
const anyTimestamp = fc
  .tuple(fc.integer(), fc.nat(999_999_999), fc.option(fc.integer({ min: -50_400, max: 50_400 })))
  .map((fields) => new Timestamp(...fields));
const anyState = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom(null, undefined, true, -0, new Date(Number.NaN)),
    fc.oneof(fc.double(), fc.maxSafeInteger(), fc.bigInt(), fc.bigInt(-(2n ** 64n), 2n ** 64n)),
    anyText,
    fc.oneof(fc.date(), anyTimestamp),
    fc.tuple(anyTimestamp, fc.date()).map(([time, date]) => {
      time.setTime(date.getTime());
      return time;
    }),
    fc.uint8Array().chain((bytes) => fc.constantFrom(bytes, Buffer.from(bytes).subarray(1))),
    fc.array(tie('value')),
    fc
      .array(fc.tuple(fc.oneof(anyText, fc.constantFrom('__proto__', '0', '2')), tie('value')))
      .map((entries) => Object.fromEntries(entries)),
  ),
})).value;

describe('a restored state', () => {
  it('behaves like the live one, and is written to the same bytes', async () => {
    const items = fc.array(anyState.filter((item) => item !== undefined));
    const property = fc.property(items, fc.boolean(), async (live, immutableItems) => {
      const list = [...live];
      const fsm = typedFSM(listMachine(list, immutableItems));
      const before = await persistToBytes(await fsm.snapshot());
      await roundTrip(fsm);
      deepStrictEqual(observe(list), observe(live));
      deepStrictEqual(await persistToBytes(await fsm.snapshot()), before);
    });
    await fc.assert(property, runs(300));
  });

  it('keeps a Buffer, with its type, and half an emoji', async () => {
    const list: [string, Buffer][] = [['abc😀'.slice(0, 4), Buffer.from('hi')]];
    await roundTrip(typedFSM(listMachine(list)));
    expect(list.map(String)).toEqual(['abc\ud83d,hi']);
  });

  it('keeps the entries that the state machine received', async () => {
    const entry = newLog({ index: 1, data: Buffer.of(1), appendedAt: new Timestamp(5, 6_999_999) });
    const live = [copyLog(entry), copyLog(entry)];
    const list = [...live];
    await roundTrip(typedFSM(listMachine(list)));
    deepStrictEqual(observe(list), observe(live));
    const distinctTimes = (logs: typeof live) => new Set(logs.map((log) => log.appendedAt)).size;
    expect(distinctTimes(list)).toBe(distinctTimes(live));
  });
});

it('decodes a Buffer in a command as a Buffer, and a Timestamp as a Date', () => {
  const commands: unknown[] = [];
  const fsm = typedFSM({ ...listMachine([]), apply: (command: unknown) => commands.push(command) });
  fsm.apply(newLog({ data: fsm.encode([Buffer.of(1), new Timestamp(1, 2_999_999, 3600)]) }));
  deepStrictEqual(commands, [[Buffer.of(1), new Date(1002)]]);
});
