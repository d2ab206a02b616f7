import { assert } from '../../internal/assert.ts';
import { concatBytes, utf8, utf8ToString } from '../../internal/bytes.ts';
import { Channel } from '../../internal/channel.ts';
import { closeStream, ReleasableReader } from '../../internal/releasable-reader.ts';
import { isError } from '../../internal/type-guards.ts';
import { Configuration, ServerSuffrage } from '../../raft/configuration.ts';
import { encodePeers } from '../../raft/configuration-codec.ts';
import type { SnapshotSink, SnapshotStore } from '../../raft/ports/snapshot.ts';
import type { Transport } from '../../raft/ports/transport.ts';
import { allBytes } from '../kit/all-bytes.ts';
import { assertEqual } from './compare.ts';
import {
  assertSame,
  type Checks,
  type ConformanceCase,
  expectFailure,
  type StoreFactory,
  storeCases,
} from './conformance.ts';

const rejectRPC = () => Promise.reject(new Error('a snapshot store must not send anything'));

/** A transport stub that only encodes addresses, which is all a snapshot store needs. */
export const addressTransport: Transport = {
  consumer: () => new Channel(),
  localAddr: () => 'local',
  appendEntriesPipeline: rejectRPC,
  appendEntries: rejectRPC,
  requestVote: rejectRPC,
  installSnapshot: rejectRPC,
  timeoutNow: rejectRPC,
  encodePeer: (_id, addr) => utf8(addr),
  decodePeer: (bytes) => utf8ToString(bytes),
  setHeartbeatHandler() {},
};

const configuration = new Configuration([
  { suffrage: ServerSuffrage.Voter, id: 'a', address: '127.0.0.1:7001' },
  { suffrage: ServerSuffrage.Nonvoter, id: 'b', address: '127.0.0.1:7002' },
]);

async function createSink(store: SnapshotStore, index = 10, term = 3): Promise<SnapshotSink> {
  return store.create(1, index, term, configuration, 2, addressTransport);
}

async function writeSnapshot(
  store: SnapshotStore,
  text: string,
  index = 10,
  term = 3,
): Promise<string> {
  const sink = await createSink(store, index, term);
  await sink.write(utf8(text));
  await sink.close();
  return sink.id();
}

async function newestIndex(store: SnapshotStore): Promise<number> {
  return (await store.list())[0]?.index ?? 0;
}

async function readAll(store: SnapshotStore, id: string): Promise<Uint8Array> {
  const reader = new ReleasableReader((await store.open(id)).reader);
  return allBytes(reader).finally(() => reader.release());
}

async function assertContent(store: SnapshotStore, id: string, text: string): Promise<void> {
  assertSame(`content of ${id}`, utf8ToString(await readAll(store, id)), text);
}

const listChecks: Checks<SnapshotStore> = {
  'is initially empty': async (store) =>
    assertSame('snapshots listed', (await store.list()).length, 0),

  async 'lists a snapshot with its metadata once it is closed'(store) {
    const sink = await createSink(store);
    assertSame('bytes written', await sink.write(utf8('first\n')), 6);
    await sink.write(utf8('second\n'));
    assertSame('snapshots listed before close', (await store.list()).length, 0);
    await sink.close();
    const listed = await store.list();
    assertSame('snapshots listed', listed.length, 1);
    const { meta, reader } = await store.open(sink.id());
    await new ReleasableReader(reader).release();
    for (const { version, id, index, term, configurationIndex, size, peers } of [meta, ...listed]) {
      assertSame('version', version, 1);
      assertSame('id', id, sink.id());
      assertSame('index', index, 10);
      assertSame('term', term, 3);
      assertSame('configurationIndex', configurationIndex, 2);
      assertSame('size', size, 13);
      assertEqual('peers', peers, encodePeers(configuration, addressTransport));
    }
    assertEqual('configuration.servers', meta.configuration.servers, configuration.servers);
    await assertContent(store, sink.id(), 'first\nsecond\n');
  },

  async 'keeps the previous snapshot while a new one is in progress or canceled'(store) {
    const id = await writeSnapshot(store, 'before', 10);
    const sink = await createSink(store, 11);
    await sink.write(utf8('unfinished'));
    assertSame('newest while unfinished', await newestIndex(store), 10);
    await sink.cancel();
    assertSame('newest after cancel', await newestIndex(store), 10);
    await assertContent(store, id, 'before');
  },

  async 'lists snapshots newest first, sorted numerically by term and then index'(store) {
    await writeSnapshot(store, 'a', 130_350, 5);
    await writeSnapshot(store, 'b', 204_917, 36);
    assertSame('newest by term', await newestIndex(store), 204_917);
    await writeSnapshot(store, 'c', 1_204_917, 36);
    assertSame('newest by index', await newestIndex(store), 1_204_917);
  },

  async 'assigns distinct IDs to snapshots with the same index and term'(store) {
    const sinks = [await createSink(store), await createSink(store)];
    const names = new Set(sinks.map((sink) => sink.id()));
    for (const sink of sinks) await sink.cancel();
    assertSame('distinct IDs', names.size, 2);
  },

  async 'rejects unsupported snapshot versions'(store) {
    for (const version of [0, 2]) {
      const create = () => store.create(version, 1, 1, configuration, 1, addressTransport);
      const failure = await expectFailure(`version ${version}`, create);
      assert(isError(failure), 'expected an Error');
      assertSame('error message', failure.message, `unsupported snapshot version ${version}`);
    }
    assertSame('snapshots listed', (await store.list()).length, 0);
  },
};

/** Checks that also apply to stores that discard snapshots. */
const sinkChecks: Checks<SnapshotStore> = {
  async 'returns the number of bytes written, for any chunk size'(store) {
    const sink = await createSink(store);
    for (const size of [0, 1, 100_000]) {
      assertSame('bytes written', await sink.write(new Uint8Array(size)), size);
    }
    await sink.close();
  },

  async 'allows repeated close and cancel calls on a sink, in either order'(store) {
    const closed = await createSink(store, 10);
    const canceled = await createSink(store, 11);
    await closed.close();
    await closed.close();
    await closed.cancel();
    await canceled.cancel();
    await canceled.close();
    assert(closed.id() !== '', 'expected a non-empty sink ID');
    assert((await store.list()).length <= 1, 'expected the canceled snapshot not to be listed');
  },
};

const writeChecks: Checks<SnapshotStore> = {
  async 'stores an empty snapshot'(store) {
    const sink = await createSink(store);
    await sink.close();
    assertSame('size', (await store.list())[0]?.size, 0);
    await assertContent(store, sink.id(), '');
  },

  async 'preserves the order of writes that are not awaited'(store) {
    const sink = await createSink(store);
    const written: Promise<number>[] = [];
    for (let i = 0; i < 5000; i += 1) written.push(sink.write(utf8(`${i},`)));
    await Promise.all([...written, sink.close()]);
    const numbers = Array.from({ length: 5000 }, (_, i) => `${i},`);
    await assertContent(store, sink.id(), numbers.join(''));
  },

  async 'accepts multi-megabyte chunks'(store) {
    const chunk = new Uint8Array(3_000_001).map((_, i) => (i * 7919) >>> 8);
    const sink = await createSink(store);
    assertSame('bytes written', await sink.write(chunk), chunk.length);
    await sink.write(chunk.subarray(0, 1));
    await sink.close();
    const expected = concatBytes([chunk, chunk.subarray(0, 1)]);
    assertEqual('content', await readAll(store, sink.id()), expected);
  },

  async 'lets the caller reuse a buffer once its write has resolved'(store) {
    const sink = await createSink(store);
    const reused = utf8('one');
    await sink.write(reused);
    reused.set(utf8('two'));
    await sink.write(reused);
    await sink.close();
    await assertContent(store, sink.id(), 'onetwo');
  },

  async 'ignores close and cancel, and rejects writes, on a finished sink'(store) {
    const closed = await createSink(store, 10);
    await closed.write(utf8('kept'));
    await closed.close();
    await closed.close();
    await closed.cancel();
    const canceled = await createSink(store, 11);
    await canceled.cancel();
    await canceled.cancel();
    await canceled.close();
    for (const sink of [closed, canceled]) {
      await expectFailure('write after close or cancel', () => sink.write(utf8('late')));
    }
    assertSame('snapshots listed', (await store.list()).length, 1);
    await assertContent(store, closed.id(), 'kept');
  },
};

const openChecks: Checks<SnapshotStore> = {
  async 'returns an independent copy of the content to each reader'(store) {
    const id = await writeSnapshot(store, 'whole');
    const first = await store.open(id);
    const second = await store.open(id);
    for await (const chunk of first.reader) assertSame('chunk', utf8ToString(chunk), 'whole');
    for await (const chunk of second.reader) {
      assertSame('chunk', utf8ToString(chunk), 'whole');
      chunk.fill(0);
    }
    for (const { reader } of [first, second]) await closeStream(reader);
    await assertContent(store, id, 'whole');
  },

  async 'allows a reader to be closed before or after its first chunk'(store) {
    const id = await writeSnapshot(store, 'left');
    const unread = await store.open(id);
    await unread.reader[Symbol.asyncIterator]().return?.();
    const started = await store.open(id);
    for await (const _ of started.reader) break;
    for (const { reader } of [unread, started]) await closeStream(reader);
    await assertContent(store, id, 'left');
  },

  async "allows a reader's optional close() to be repeated, without affecting other readers"(
    store,
  ) {
    const id = await writeSnapshot(store, 'shared');
    const closed = await store.open(id);
    const other = new ReleasableReader((await store.open(id)).reader);
    try {
      await closeStream(closed.reader);
      await closeStream(closed.reader);
      assertSame('content', utf8ToString(await allBytes(other)), 'shared');
    } finally {
      await Promise.all([new ReleasableReader(closed.reader).release(), other.release()]);
    }
  },

  async 'fails to open a missing or invalid snapshot ID'(store) {
    const sink = await createSink(store);
    await sink.cancel();
    for (const id of ['1-1-1', sink.id(), '', '..', `../${sink.id()}`]) {
      const failure = await expectFailure(`open ${id}`, () => store.open(id));
      assert(isError(failure), 'expected an Error');
    }
  },
};

const NON_SAFETY_CASES = ['rejects unsupported snapshot versions'];

function reopenCases(
  factory: StoreFactory<SnapshotStore>,
  reopen: NonNullable<StoreFactory<SnapshotStore>['reopen']>,
): ConformanceCase[] {
  return storeCases(factory, {
    'retains only completed snapshots across a restart': async (store) => {
      const id = await writeSnapshot(store, 'durable');
      const unfinished = await createSink(store, 11);
      await unfinished.write(utf8('lost'));
      const reopened = await reopen(store);
      const names = (await reopened.list()).map((meta) => meta.id);
      assertSame('snapshots listed', names.join(), id);
      await assertContent(reopened, id, 'durable');
      // The first store may notice that it is no longer the owner.
      await unfinished.cancel().catch(() => {});
    },
  });
}

/** Properties of the snapshot store under test. */
export interface SnapshotStoreTraits {
  /** Whether the store retains snapshots. Set to false if it discards them. Default: true. */
  readonly retainsSnapshots?: boolean;
}

/**
 * Returns conformance tests for a `SnapshotStore`. Run each case as its own test, in any runner.
 */
export function snapshotStoreConformance(
  factory: StoreFactory<SnapshotStore>,
  { retainsSnapshots = true }: SnapshotStoreTraits = {},
): ConformanceCase[] {
  const checks = retainsSnapshots
    ? { ...sinkChecks, ...listChecks, ...writeChecks, ...openChecks }
    : sinkChecks;
  const cases = storeCases(factory, checks, NON_SAFETY_CASES);
  const { reopen } = factory;
  return reopen === undefined || !retainsSnapshots
    ? cases
    : [...cases, ...reopenCases(factory, reopen)];
}
