import { describe, expect, it } from 'vitest';
import { utf8, utf8ToString } from '../internal/bytes.ts';
import { Timestamp } from '../internal/time/timestamp.ts';
import { Configuration } from '../raft/configuration.ts';
import type { SnapshotSink, SnapshotStore } from '../raft/ports/snapshot.ts';
import {
  addressTransport,
  snapshotStoreConformance,
} from '../testing/conformance/snapshot-store.ts';
import { newDiscardSnapshotStore } from './discard-snapshot-store.ts';
import { type InmemSnapshotStore, newInmemSnapshotStore } from './inmem-snapshot-store.ts';

const configuration = new Configuration([{ suffrage: 0, id: 'a', address: 'a:1' }]);

function createSink(store: InmemSnapshotStore, index = 10) {
  return store.create(1, index, 3, configuration, 2, addressTransport);
}

describe('InmemSnapshotStore', () => {
  for (const { name, run } of snapshotStoreConformance({
    open: newInmemSnapshotStore,
    close: () => {},
  })) {
    it(name, run);
  }

  // Go: TestInmemSnapshotStoreImpl, TestInmemSnapshotSinkImpl
  it('implements SnapshotStore and SnapshotSink', () => {
    const store: SnapshotStore = newInmemSnapshotStore();
    const sink: SnapshotSink = createSink(newInmemSnapshotStore());
    expect([store.list(), typeof sink.id()]).toEqual([[], 'string']);
  });

  // Go: TestInmemSS_CreateSnapshot
  it('lists a snapshot only after it is closed, unlike Go', async () => {
    const store = newInmemSnapshotStore({ wallTime: () => new Timestamp(7, 0) });
    const sink = createSink(store);
    await sink.write(utf8('first\n'));
    await sink.write(utf8('second\n'));
    expect(store.list()).toEqual([]);
    await sink.close();
    const expected = { id: '3-10-7000', index: 10, term: 3, configurationIndex: 2, size: 13 };
    expect(store.list()).toMatchObject([{ ...expected, configuration }]);
  });

  // Go: TestInmemSS_OpenSnapshotTwice
  it('returns the full data each time a snapshot is opened', async () => {
    const store = newInmemSnapshotStore();
    const sink = createSink(store);
    await sink.write(utf8('data'));
    await sink.close();
    for (let time = 0; time < 2; time += 1) {
      const { meta, reader } = store.open(sink.id());
      let text = '';
      for await (const chunk of reader) text += utf8ToString(chunk);
      expect([meta.size, text]).toEqual([4, 'data']);
    }
  });

  it('keeps the newer snapshot when an older one is closed later', async () => {
    const store = newInmemSnapshotStore();
    const older = createSink(store, 10);
    const newer = createSink(store, 20);
    await newer.close();
    await older.close();
    expect(store.list().map(({ index }) => index)).toEqual([20]);
  });

  it('includes the ID in the error for an unknown snapshot', () => {
    expect(() => newInmemSnapshotStore().open('x')).toThrow(
      '[ERR] snapshot: failed to open snapshot id: x',
    );
  });
});

describe('DiscardSnapshotStore', () => {
  for (const { name, run } of snapshotStoreConformance(
    { open: newDiscardSnapshotStore, close: () => {} },
    { retainsSnapshots: false },
  )) {
    it(name, run);
  }

  // Go: TestDiscardSnapshotStoreImpl, TestDiscardSnapshotSinkImpl
  it('accepts writes but stores nothing', async () => {
    const store = newDiscardSnapshotStore();
    const port: SnapshotStore = store;
    const sink: SnapshotSink = store.create(1, 10, 3, configuration, 2, addressTransport);
    expect(await sink.write(utf8('data'))).toBe(4);
    await sink.close();
    await sink.cancel();
    expect([sink.id(), port.list()]).toEqual(['discard', []]);
    expect(() => store.open('discard')).toThrow('open is not supported');
  });
});
