import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { LIMIT_MS, logsOf } from '../../../dev/fixtures/store-writer.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { StoreWriter } from './store-writer.ts';

const METHODS = [
  'firstIndex',
  'lastIndex',
  'storeLogs',
  'deleteRange',
  'set',
  'setUint64',
] as const;

/** Each store call takes 90% of the timeout, except for call number `hungCall`, which hangs. */
function setUp(hungCall = 0) {
  const time = new VirtualTime();
  const store = new HookedStore();
  store.inner.storeLogs(logsOf(1, 10));
  const calls: string[] = [];
  for (const name of METHODS) {
    Reflect.set(store, name, async (...args: unknown[]) => {
      await time.clock.sleep(calls.push(name) === hungCall ? 1e9 : 0.9 * LIMIT_MS);
      return Reflect.apply(store.inner[name], store.inner, args);
    });
  }
  const config = { diskTimeout: LIMIT_MS };
  const context = newContext({ clock: time.clock, store, config, fail: () => {} });
  const writer = new StoreWriter(context);
  // A new snapshot must be recorded before any entries are deleted.
  Object.assign(context.node, { snapshotIndex: 5, snapshotTerm: 1 });
  return { time, writer, calls };
}

describe.each<[string, (writer: StoreWriter) => Promise<void>]>([
  [
    'persistHardState',
    (writer) => writer.persistHardState(2, { term: 2, id: 'b', candidate: utf8('b') }),
  ],
  ['replaceTail', (writer) => writer.replaceTail(8, 10, logsOf(8, 9, 2))],
  ['dropLog', (writer) => writer.dropLog()],
  [
    'compactLog',
    (writer) => {
      writer.compact(5);
      return writer.untilCompacted();
    },
  ],
])('StoreWriter %s', (name, write) => {
  it('gives each store call its own timeout', async () => {
    const slow = setUp();
    await slow.time.result(write(slow.writer), 10 * LIMIT_MS);
    expect(slow.calls.length).toBeGreaterThanOrEqual(3);

    for (let hungCall = 1; hungCall <= slow.calls.length; hungCall += 1) {
      const { time, writer } = setUp(hungCall);
      await expect(time.result(write(writer), (hungCall + 0.1) * LIMIT_MS)).rejects.toThrow(
        `${name} timed out`,
      );
    }
  });
});
