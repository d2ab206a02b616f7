import { describe, expect, it } from 'vitest';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { typedFSM } from '../../typed.ts';

function fsmOf(items: unknown[], immutableItems = false) {
  return typedFSM({
    immutableItems,
    apply() {},
    snapshot: () => items,
    async restore(all: AsyncIterable<unknown>) {
      items.length = 0;
      for await (const item of all) items.push(item);
    },
  });
}

const bytesOf = async (items: unknown[], immutableItems = false) =>
  persistToBytes(await fsmOf(items, immutableItems).snapshot());

async function* streamOf(bytes: Uint8Array) {
  yield bytes;
}

/** The item as `quorate compare` hashes it. */
async function compared(item: unknown): Promise<string> {
  const texts: string[] = [];
  for await (const { value } of fsmOf([]).stateItemsIn(streamOf(await bytesOf([item]))))
    texts.push(JSON.stringify(value));
  return texts.join();
}

function twoIndexes(isShared: boolean, balance = 0) {
  const account = { balance };
  return { byID: { u1: account }, byEmail: { 'a@b': isShared ? account : { balance } } };
}

it('restores an object under two indexes as one object', async () => {
  const items: ReturnType<typeof twoIndexes>[] = [];
  await fsmOf(items).restore(streamOf(await bytesOf([twoIndexes(true)])));
  for (const { byID } of items) byID.u1.balance += 100;
  expect(items).toEqual([twoIndexes(false, 100)]);
});

it('records no sharing with immutableItems', async () => {
  expect(await bytesOf([twoIndexes(true)], true)).toEqual(await bytesOf([twoIndexes(false)]));
});

it('tells a difference in sharing from a difference in values', async () => {
  const shared = await bytesOf([1, twoIndexes(true)]);
  const isEqual = async (...items: unknown[]) =>
    fsmOf([]).haveEqualItems(shared, await bytesOf(items));
  expect(await isEqual(1, twoIndexes(false))).toBe(true);
  expect(await isEqual(1, twoIndexes(false, 1))).toBe(false);
  expect(await isEqual(2, twoIndexes(true))).toBe(false);
  expect(await isEqual(1, twoIndexes(true), 1)).toBe(false);
  expect(fsmOf([]).haveEqualItems(shared, shared.subarray(0, -1))).toBe(false);
});

describe('an item in a comparison of servers', () => {
  it('does not depend on which objects are shared', async () => {
    expect(await compared(twoIndexes(true))).toBe(JSON.stringify(twoIndexes(false)));
  });

  it('is finite for a cycle, and still shows its values', async () => {
    const cycle = (isShared: boolean, balance = 0) => {
      const root = { ...twoIndexes(isShared, balance), self: {} };
      root.self = root;
      return root;
    };
    expect(await compared(cycle(true))).toBe(await compared(cycle(false)));
    expect(await compared(cycle(true))).not.toBe(await compared(cycle(true, 1)));
  });

  it('stays small if sharing doubles its size at every level', async () => {
    let item: unknown = 0;
    for (let level = 0; level < 100; level += 1) item = [item, item];
    expect((await compared(item)).length).toBeLessThan(5000);
  });

  it('stays shallow if each object refers to the previous one', async () => {
    const chain: object[] = [{}];
    for (let length = 1; length < 5000; length += 1) chain.push({ previous: chain.at(-1) });
    expect((await compared(chain)).length).toBeLessThan(100 * chain.length);
  });
});
