import { describe, expect, it } from 'vitest';
import { TestCluster } from '../../dev/fixtures/runtime.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { type Codec, typed, typedFSM } from '../../typed.ts';
import type { FSM } from '../ports/fsm.ts';
import { newLog } from '../ports/log.ts';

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
    ['a string that begins with a byte order mark', '\ufeffname,price'],
    ['a string with a lone surrogate', '😀'.slice(0, 1)],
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

describe('a Buffer in an item', () => {
  it('fails to compile, because it is restored as a Uint8Array', async () => {
    const list: [string, { body?: Buffer }][] = [['k', { body: Buffer.of(1) }]];
    // @ts-expect-error restore() would not receive Buffers
    await roundTrip(typedFSM(listMachine(list)));
    expect(list).toStrictEqual([['k', { body: Uint8Array.of(1) }]]);
    // @ts-expect-error the item type is inferred from snapshot()
    typedFSM({ apply() {}, snapshot: () => new Map<string, Buffer>(), restore(_items) {} });
    // @ts-expect-error the type arguments are explicit
    typedFSM<number, void, Buffer>(listMachine([]));
    // @ts-expect-error only restore() declares Buffers
    typedFSM({ ...listMachine<Uint8Array>([]), restore(_items: AsyncIterable<Buffer>) {} });
  });

  it('stays a Buffer if parseItem converts it', async () => {
    const list = [Buffer.of(1)];
    const parseItem = (bytes: Uint8Array) => Buffer.from(bytes);
    await roundTrip(typedFSM({ ...listMachine(list), parseItem }));
    expect(list).toStrictEqual([Buffer.of(1)]);
  });

  it('compiles if restore() declares a Uint8Array, or with a codec', () => {
    typedFSM({ ...listMachine<Uint8Array>([]), snapshot: () => [Buffer.of(1)] });
    typedFSM(listMachine<Buffer>([]), { ...msgpackCodec, decode: (bytes) => Buffer.from(bytes) });
  });

  it('does not restrict generic or recursive item types', () => {
    type Json = string | Json[] | { [key: string]: Json };
    const generic = <Value>() => typedFSM(listMachine<[string, Value]>([]));
    generic<number>();
    typedFSM(listMachine<Json>([]));
  });
});

it('accepts log.appendedAt in commands, results and snapshots, and encodes it as a Date', async () => {
  const times: Date[] = [];
  const fsm = typedFSM({
    ...listMachine(times),
    apply(command: Date, { appendedAt }) {
      times.push(command, appendedAt);
      return appendedAt;
    },
  });
  const data = fsm.encode(new Timestamp(1, 2_999_999, 3600));
  const appendedAt = new Timestamp(5, 6_999_999);

  const result = await fsm.apply(newLog({ index: 1, data, appendedAt }));
  expect(result).toEqual(new Date(5006));
  await roundTrip(fsm);
  expect(times).toStrictEqual([new Date(1002), new Date(5006)]);
  expect(times[1]).not.toBeInstanceOf(Timestamp);
});
