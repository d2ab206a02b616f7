import { describe, expect, it, vi } from 'vitest';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { TestCluster } from '../../dev/fixtures/runtime.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { typedFSM } from '../../typed.ts';
import type { SnapshotItems } from './snapshot-items.ts';
import { type TypedStateMachine, typed } from './typed-fsm.ts';

type Machine = TypedStateMachine<number, void, unknown>;

function fsmWith(more: Partial<Machine>) {
  return typedFSM({ apply() {}, snapshot: () => [], restore() {}, ...more });
}

async function itemsIn(bytes: Uint8Array): Promise<unknown[]> {
  const read: unknown[] = [];
  const restore: Machine['restore'] = async (items) => {
    for await (const item of items) read.push(item);
  };
  await fsmWith({ restore }).restore(asyncItems([bytes]));
  return read;
}

async function* asyncItems<T>(items: Iterable<T>): AsyncGenerator<T> {
  for (const item of items) yield await new Promise<T>((resolve) => setImmediate(resolve, item));
}

describe('snapshot isolation', () => {
  it.each<[string, (state: object[]) => SnapshotItems<unknown>]>([
    ['in an array', (state) => [...state]],
    ['from an iterator', (state) => state.values()],
    ['from an async generator', asyncItems],
  ])('excludes later changes to items %s', async (_name, itemsOf) => {
    const item = { count: 1, bytes: Uint8Array.of(1) };
    const state: object[] = [item];
    const snapshot = await fsmWith({ snapshot: () => itemsOf(state) }).snapshot();
    item.count = 2;
    item.bytes[0] = 2;
    state.push({});
    const items = await itemsIn(await persistToBytes(snapshot));
    expect(items).toEqual([{ count: 1, bytes: Uint8Array.of(1) }]);
  });
});

it('reads immutable items during persist() and releases them afterward', async () => {
  const steps: string[] = [];
  function* read() {
    yield steps.push('read');
  }
  const items = Object.assign(read(), { release: () => void steps.push('released') });
  const snapshot = await fsmWith({ snapshot: () => items, immutableItems: true }).snapshot();
  steps.push('taken');
  await persistToBytes(snapshot);
  expect(steps).toEqual(['taken', 'read', 'released']);
});

it('reports the path of an unencodable item and releases the items', async () => {
  const items = Object.assign([1, { jobs: [() => {}] }], { release: vi.fn() });
  await expect(fsmWith({ snapshot: () => items }).snapshot()).rejects.toThrow(
    /^item 1 of the snapshot cannot be encoded: .*jobs\[0\]: a function/,
  );
  expect(items.release).toHaveBeenCalledOnce();
});

it('rejects a snapshot() result that is not iterable', async () => {
  const fsm = fsmWith({ snapshot: () => Object({ count: 1 }) });
  await expect(fsm.snapshot()).rejects.toMatchObject({ code: 'ERR_INVALID_FSM_RESULT' });
});

it('yields items in order even if restore() calls next() concurrently', async () => {
  const bytes = await persistToBytes(await fsmWith({ snapshot: () => [1, 2, 3] }).snapshot());
  const restore: Machine['restore'] = async (items) => {
    const iterator = items[Symbol.asyncIterator]();
    const steps = await Promise.all([1, 2, 3, 4].map(() => iterator.next()));
    expect(steps.map(({ value }) => value)).toEqual([1, 2, 3, undefined]);
  };
  await fsmWith({ restore }).restore(asyncItems(Array.from(bytes, (byte) => Uint8Array.of(byte))));
});

it.each([
  [249, 0],
  [250, 1],
])('warns only about slow snapshots: blocking for %i ms logs %i warnings', async (ms, count) => {
  const cluster = new TestCluster();
  const logger = new CapturingLogger();
  const { time } = cluster;
  const fsm = fsmWith({
    snapshot: () => new Promise((resolve) => time.clock.setTimer(ms, () => resolve([]))),
  });
  await cluster.start(1, () => ({ fsm, config: { logger } }));
  const { raft } = await cluster.leader();
  await time.result(typed(raft, fsm).apply(1));
  await time.result(raft.snapshot());
  const lines = logger.lines.filter(({ message }) => message.includes('immutableItems'));
  expect(lines).toMatchObject(Array(count).fill({ level: 'warn', fields: { ms } }));
  await cluster.close();
});
