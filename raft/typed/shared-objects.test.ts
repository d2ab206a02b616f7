import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { startWithLeader } from '../../dev/fixtures/behavior.ts';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { type TypedStateMachine, typed, typedFSM } from '../../typed.ts';

type Declared = Partial<TypedStateMachine<unknown, void, unknown>>;
const KEEP: Declared = { sharedObjects: 'keep' };
const COPY: Declared = { sharedObjects: 'copy' };

function machineOf(items: unknown[], declared: Declared = {}) {
  return {
    apply() {},
    snapshot: () => items,
    async restore(all: AsyncIterable<unknown>) {
      items.length = 0;
      for await (const item of all) items.push(item);
    },
    ...declared,
  };
}

const bytesOf = async (items: unknown[], declared?: Declared) =>
  persistToBytes(await typedFSM(machineOf(items, declared)).snapshot());

async function restored(bytes: Uint8Array, declared?: Declared) {
  const items: unknown[] = [];
  async function* stream() {
    yield bytes;
  }
  await typedFSM(machineOf(items, declared)).restore(stream());
  return Object(items);
}

const roundTrip = async (items: unknown[], declared?: Declared) =>
  restored(await bytesOf(items, declared), declared);

function twoIndexes(account: object = { balance: 0 }) {
  return { byID: { u1: account }, byEmail: { 'a@b': account } };
}
const isShared = ({ byID, byEmail }: ReturnType<typeof twoIndexes>) => byID.u1 === byEmail['a@b'];

function cycle() {
  const children: object[] = [];
  const root = { children };
  children.push({ parent: root });
  return root;
}

describe('without a declaration', () => {
  it.each([[{}], [[]], [Object.freeze({ id: 1 })], [Buffer.of(1)]])(
    'refuses %o twice in an item, and names both places',
    async (object) => {
      await expect(bytesOf([1, twoIndexes(object)])).rejects.toThrow(
        'item 1 of the snapshot cannot be encoded: byEmail["a@b"]: the same object as byID.u1 of this item. ' +
          'Give each place its own copy of a constant. Leave an index out of the snapshot, and rebuild it',
      );
    },
  );

  it('refuses a cycle', async () => {
    await expect(bytesOf([cycle()])).rejects.toThrow(
      'children[0].parent: the same object as this item',
    );
  });

  it('refuses a cycle without an innermost object', async () => {
    const ring = { next: { next: {} } };
    ring.next.next = ring;
    await expect(bytesOf([ring])).rejects.toThrow('next.next: the same object as this item');
  });

  it.each([
    ['other objects', { profile: { tags: [1] } }],
    ['only a date and an empty constant', { at: new Date(1), none: Object.freeze([]) }],
    ['a getter', Object.defineProperty({}, 'tags', { get: () => [1], enumerable: true })],
  ])('names a shared object that holds %s', async (_, object) => {
    await expect(bytesOf([twoIndexes(object)])).rejects.toThrow(
      'byEmail["a@b"]: the same object as byID.u1 of this item',
    );
  });

  it('refuses exactly the snapshots in which an object occurs twice', async () => {
    const edges = fc.array(fc.tuple(fc.nat(11), fc.nat(11)), { maxLength: 10 });
    const property = fc.asyncProperty(edges, async (pairs) => {
      const lists = Array.from({ length: 12 }, (): unknown[] => []);
      for (const [from, to] of pairs) lists[from]?.push(lists[to]);
      const items = lists.slice(0, 3);
      const places: unknown[] = [...items];
      for (const list of places) if (places.length < 100) places.push(...Object(list));
      const isRefused = await bytesOf(items).then(
        () => false,
        (error) => error.message.includes('the same object as'),
      );
      expect(isRefused).toBe(new Set(places).size < places.length);
    });
    await fc.assert(property, runs(200));
  });

  it('names both places in containers that are encoded lazily', async () => {
    const list = Array.from({ length: 70_000 }, (_, id) => ({ tags: [id] }));
    await expect(bytesOf([{ list, last: list[69_000]?.tags }])).rejects.toThrow(
      'last: the same object as list[69000].tags of this item',
    );
  });

  it('names the items of a shared object although later items follow', async () => {
    const items = Array.from({ length: 5000 }, (_, id) => ({ tags: [id] }));
    await expect(bytesOf(items.with(9, { tags: Object(items[4]).tags }))).rejects.toThrow(
      /^item 9 of the snapshot cannot be encoded: tags: the same object as tags of item 4\./,
    );
  });

  it('accepts the same objects in the next snapshot', async () => {
    const fsm = typedFSM(machineOf([{ list: [1] }]));
    const first = await persistToBytes(await fsm.snapshot());
    expect(await persistToBytes(await fsm.snapshot())).toEqual(first);
  });

  it('reports the failure in the status and the log', async () => {
    const fsm = typedFSM(machineOf([twoIndexes()]));
    const logger = new CapturingLogger();
    const { raft, time } = await startWithLeader(1, { fsm, config: { logger } });
    await time.result(typed(raft, fsm).apply(1));
    const error = await time.error(raft.snapshot());
    expect(raft.status().snapshotFailure?.detail).toContain('the same object as byID.u1');
    expect(raft.status().snapshotFailure?.code).toBe('ERR_INVALID_ARGUMENT');
    expect(logger.lines.map(({ message }) => message)).toContain('failed to take snapshot');
    expect(error?.message).toMatch(/typed-state-machines.md#shared-objects$/);
    expect(error?.message).not.toMatch(/'copy'|'keep'/);
  });
});

describe.each([{}, KEEP])('with %o', (declared) => {
  it.each([{ balance: 0 }, Object.freeze({ id: 1 })])('refuses %o in two items', async (object) => {
    const items = [7, ['u1', { object }], 'text', ['a@b', object]];
    await expect(bytesOf(items, declared)).rejects.toThrow(
      'item 3 (key "a@b") of the snapshot cannot be encoded: [1]: the same object as [1].object of item 1 (key "u1")',
    );
  });

  it('refuses an object in two entries of a Map', async () => {
    const account = { balance: 0 };
    const map = new Map([
      ['u0', { balance: 0 }],
      ['u1', account],
      ['a@b', account],
    ]);
    await expect(bytesOf([], { ...declared, snapshot: () => map })).rejects.toThrow(
      'item 2 (key "a@b") of the snapshot cannot be encoded: [1]: the same object as [1] of item 1 (key "u1")',
    );
  });

  it.each([false, true])('keeps a date that items share (generated: %s)', async (isGenerated) => {
    const dates = [new Date(5), new Date(5), new Timestamp(1, 2), new Date(Number.NaN)];
    // The first item has no date, and the others span several chunks.
    const text = 'x'.repeat(50_000);
    const items = [
      text,
      text,
      ...[0, 1, 2].map((at) => ({ text, [`${at}`.repeat(at)]: at, dates: [...dates, ...dates] })),
    ];
    const snapshot = () => (isGenerated ? items.values().map((item) => item) : items);
    const copies = await restored(await bytesOf([], { ...declared, snapshot }), declared);
    expect(isDeepStrictEqual(copies.slice(0, 2), [text, text])).toBe(true);
    const places = copies.slice(2).flatMap((item: { dates: Date[] }) => item.dates);
    expect(places.map(String)).toEqual(new Array(6).fill(dates.map(String)).flat());
    expect(places.map((date: Date) => places.indexOf(date))).toEqual(
      new Array(6).fill([0, 1, 2, 3]).flat(),
    );
  });

  it('writes no new tag for dates that no other item has', async () => {
    const items = Array.from({ length: 9000 }, (_, at) => [at, new Date(5)]);
    expect(Buffer.compare(await bytesOf(items, declared), await bytesOf(items, COPY))).toBe(0);
  });

  it('keeps the times of a generator that reuses one date', async () => {
    const date = new Date();
    const snapshot = () => [1, 1, 2, 1].values().map((ms) => [date.setTime(ms), date]);
    const items = await restored(await bytesOf([], { ...declared, snapshot }), declared);
    expect(items).toEqual([1, 1, 2, 1].map((ms) => [ms, new Date(ms)]));
    expect(await bytesOf([], { ...declared, snapshot })).toEqual(await bytesOf(items, COPY));
  });

  it('copies a frozen date, which is a constant', async () => {
    const never = Object.freeze(new Date(0));
    const [[a, b], [c]] = await roundTrip([[never, never], [never]], declared);
    expect([...new Set([a, b, c])]).toEqual([never, never, never]);
  });

  it('keeps a shared date through a parseItem that rebuilds the records', async () => {
    const date = new Date(5);
    const parseItem = (value: unknown) => ({ at: Object(value).at });
    const [a, b] = await roundTrip([{ at: date }, { at: date }], { ...declared, parseItem });
    expect(a.at).toBe(b.at);
  });

  it('copies an empty frozen constant', async () => {
    const none = Object.freeze([]);
    const items = await roundTrip([twoIndexes(none), twoIndexes(none)], declared);
    expect(items.map(isShared)).toEqual([false, false]);
  });
});

describe.each([{}, KEEP])('a generator of many bytes, with %o', (declared) => {
  const large = { text: 'x'.repeat(3 * 1024 * 1024) };
  const encode = (...items: unknown[]) =>
    bytesOf([], { ...declared, snapshot: () => items.values().map((item) => item) });

  it('has its items released while it runs', async () => {
    setFlagsFromString('--expose-gc');
    const collectGarbage = runInNewContext('gc');
    const copies: WeakRef<object>[] = [];
    function copy() {
      const item = { id: copies.length };
      copies.push(new WeakRef(item));
      return item;
    }
    let isHeld = true;
    async function* snapshot() {
      yield large;
      for (let count = 0; count < 10; count += 1) yield copy();
      await setImmediate();
      collectGarbage();
      isHeld = copies[0]?.deref() !== undefined;
    }
    await bytesOf([], { ...declared, snapshot });
    expect(isHeld).toBe(false);
  });

  it('is still refused an object in two items', async () => {
    const object = { balance: 0 };
    await expect(encode({ object }, large, 1, ['b', object], 2)).rejects.toThrow(
      'item 3 (key "b") of the snapshot cannot be encoded: [1]: the same object as object of item 0.',
    );
    await expect(encode(large, 1, { object }, ['b', object])).rejects.toThrow(
      'item 3 (key "b") of the snapshot cannot be encoded: [1]: the same object as one in item 2.',
    );
  });

  it('gets the same result for sharing within an item', async () => {
    for (const item of [twoIndexes(), cycle()]) {
      const resultOf = (first: unknown) => encode(first, item).then(() => 'ok', String);
      expect(await resultOf(large)).toBe(await resultOf(1));
    }
  });
});

describe("with 'keep'", () => {
  it.each([false, true])('keeps a frozen object; immutableItems: %s', async (immutableItems) => {
    const items = [twoIndexes(), twoIndexes(Object.freeze({ id: 1 }))];
    const copies = await roundTrip(items, { ...KEEP, immutableItems });
    expect(copies.map(isShared)).toEqual([true, true]);
    expect(
      copies.map(({ byID }: ReturnType<typeof twoIndexes>) => Object.isFrozen(byID.u1)),
    ).toEqual([false, true]);
  });

  it('keeps a date that immutable items share', async () => {
    const date = new Date(5);
    const [[a], [b]] = await roundTrip([[date], [date]], { ...KEEP, immutableItems: true });
    expect(a).toBe(b);
  });

  it.each([{}, { parseItem: (value: unknown) => value }])(
    'freezes the parts of a shared constant that were frozen, with %o',
    async (declared) => {
      const date = new Date(1);
      const guest = Object.freeze({
        roles: Object.freeze(['read']),
        none: Object.freeze([]),
        cache: {},
        date,
      });
      const [{ byID }, other] = await roundTrip([twoIndexes(guest), date], {
        ...KEEP,
        ...declared,
      });
      expect([byID.u1, ...Object.values(byID.u1)].map(Object.isFrozen)).toEqual([
        true,
        true,
        true,
        false,
        false,
      ]);
      expect(byID.u1.date).toBe(other);
    },
  );

  it('gives an indexed record a writable copy of a constant that only it holds', async () => {
    const record = () => ({ roles: ['read'], none: [] });
    const { roles, none } = record();
    const frozen = { roles: Object.freeze(roles), none: Object.freeze(none) };
    expect(await bytesOf([twoIndexes(frozen)], KEEP)).toEqual(
      await bytesOf([twoIndexes(record())], KEEP),
    );
  });

  it('freezes an object only after parseItem and restore have written to it', async () => {
    const parseItem = (value: unknown) => Object.assign(Object(value).byID.u1, { id: 2 }) && value;
    const items: ReturnType<typeof twoIndexes>[] = [];
    async function restore(all: AsyncIterable<unknown>) {
      items.push(...Object(await Array.fromAsync(all)));
      Object.assign(Object(items[0]).byID.u1, { isSeen: true });
    }
    await roundTrip([twoIndexes(Object.freeze({ id: 1 }))], { ...KEEP, parseItem, restore });
    expect(items[0]?.byID.u1).toEqual({ id: 2, isSeen: true });
    expect(Object.isFrozen(items[0]?.byID.u1)).toBe(true);
  });

  it('freezes a constant that is inside an unfrozen part of a shared constant', async () => {
    const guest = Object.freeze({ acl: { roles: Object.freeze(['read']) } });
    const [{ byID }] = await roundTrip([twoIndexes(guest)], KEEP);
    expect([byID.u1.acl, byID.u1.acl.roles].map(Object.isFrozen)).toEqual([false, true]);
  });

  it.each<[string, (value: unknown) => unknown]>([
    ['copies the item', (value) => JSON.parse(JSON.stringify(value))],
    ['replaces one place', (value) => Object.assign(Object(value), { byID: { u1: {} } })],
  ])('refuses a parseItem that %s', async (_, parseItem) => {
    await expect(bytesOf([twoIndexes()], { ...KEEP, parseItem })).rejects.toThrow(
      'byID.u1 and byEmail["a@b"] are one object, which parseItem copies or drops',
    );
  });

  it('refuses a parseItem that copies the root of a cycle', async () => {
    const parseItem = (value: unknown) => ({ ...Object(value) });
    await expect(bytesOf([cycle()], { ...KEEP, parseItem })).rejects.toThrow(
      'the item and children[0].parent are one object',
    );
  });

  it('accepts a parseItem that replaces only the objects around a shared one', async () => {
    const parseItem = (value: unknown) =>
      Object.values(Object(value)).map((index) => new Map(Object.entries(Object(index))));
    const [[byID, byEmail]] = await roundTrip([twoIndexes()], { ...KEEP, parseItem });
    expect(byID.get('u1')).toEqual({ balance: 0 });
    expect(byID.get('u1')).toBe(byEmail.get('a@b'));
  });

  it('accepts a copying parseItem for items that share only dates', async () => {
    const parseItem = (value: unknown) => JSON.stringify(value);
    expect(await roundTrip([twoIndexes(new Date(0))], { ...KEEP, parseItem })).toHaveLength(1);
  });
});

describe.each([COPY, { immutableItems: true }])('with %o', (declared) => {
  it('gives each place its own copy', async () => {
    const item = twoIndexes();
    const items = await roundTrip([item, item], declared);
    expect(items).toEqual([item, item]);
    expect(items.map(isShared)).toEqual([false, false]);
  });

  it('copies the frozen objects and dates of a snapshot that kept them', async () => {
    const date = new Date(1);
    const bytes = await bytesOf([twoIndexes(Object.freeze({ id: 1 })), date, date], KEEP);
    const [indexes, a, b] = await restored(bytes, declared);
    expect([isShared(indexes), Object.isFrozen(indexes.byID.u1), a === b]).toEqual([
      false,
      false,
      false,
    ]);
  });

  it('refuses a cycle', async () => {
    await expect(bytesOf([cycle()], declared)).rejects.toThrow('a circular reference');
  });
});

it.each([
  [{}, true],
  [KEEP, true],
  [COPY, false],
])('restores a snapshot that was stored with sharing, with %o', async (declared, isKept) => {
  const [indexes, root] = await restored(await bytesOf([twoIndexes(), cycle()], KEEP), declared);
  expect(indexes).toEqual(twoIndexes());
  expect(isShared(indexes)).toBe(isKept);
  expect(root.children[0].parent).toBe(root);
});

it('rejects an unknown declaration, and one that a custom codec would ignore', () => {
  expect(() => typedFSM(machineOf([], Object({ sharedObjects: true })))).toThrow(
    'machine.sharedObjects must be one of keep, copy',
  );
  const codec = { encode: () => Uint8Array.of(1), decode: () => 1 };
  expect(() => typedFSM(machineOf([], KEEP), codec)).toThrow('needs the default codec');
});
