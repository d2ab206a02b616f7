import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { concatBytes, copyBytes } from '../../internal/bytes.ts';
import { Configuration } from '../../raft/configuration.ts';
import { encodePeers } from '../../raft/configuration-codec.ts';
import type {
  OpenSnapshot,
  SnapshotMeta,
  SnapshotSink,
  SnapshotStore,
} from '../../raft/ports/snapshot.ts';
import type { Transport } from '../../raft/ports/transport.ts';
import { newDiscardSnapshotStore } from '../../snapshot/discard-snapshot-store.ts';
import type { StoreFactory } from './conformance.ts';
import { snapshotStoreConformance } from './snapshot-store.ts';

/** A minimal correct snapshot store. Each faulty store overrides one behavior. */
class MinimalStore implements SnapshotStore {
  readonly snapshots: { readonly meta: SnapshotMeta; readonly bytes: Uint8Array }[] = [];
  protected sequence = 0;

  create(
    version: number,
    index: number,
    term: number,
    configuration: Configuration,
    configurationIndex: number,
    trans: Transport,
  ): SnapshotSink {
    this.check(version);
    const id = this.name(term, index);
    const peers = encodePeers(configuration, trans);
    const known = { version, id, index, term, peers, configuration, configurationIndex };
    return this.sink(id, (bytes) => {
      this.snapshots.push({ meta: { ...known, size: bytes.length }, bytes });
    });
  }

  list(): SnapshotMeta[] {
    const newest = (a: SnapshotMeta, b: SnapshotMeta) => b.term - a.term || b.index - a.index;
    return this.snapshots.map(({ meta }) => meta).sort(newest);
  }

  open(id: string): OpenSnapshot {
    const found = this.snapshots.find(({ meta }) => meta.id === id);
    if (found === undefined) throw new Error(`no snapshot ${id}`);
    return { meta: found.meta, reader: this.read(found.bytes) };
  }

  protected check(version: number): void {
    if (version !== 1) throw new Error(`unsupported snapshot version ${version}`);
  }

  protected name(term: number, index: number): string {
    this.sequence += 1;
    return `${term}-${index}-${this.sequence}`;
  }

  protected async *read(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    yield copyBytes(bytes);
  }

  protected sink(id: string, commit: (bytes: Uint8Array) => void): SnapshotSink {
    const chunks: Uint8Array[] = [];
    let isOpen = true;
    const end = (finish: () => void) => async (): Promise<void> => {
      if (isOpen) finish();
      isOpen = false;
    };
    return {
      write: async (chunk) => {
        if (!isOpen) throw new Error('closed');
        chunks.push(copyBytes(chunk));
        return chunk.length;
      },
      close: end(() => commit(concatBytes(chunks))),
      cancel: end(() => {}),
      id: () => id,
    };
  }
}

/** Metadata for a snapshot that does not exist. */
const bogusMeta: SnapshotMeta = {
  version: 1,
  id: '1-1-1',
  index: 1,
  term: 1,
  peers: null,
  configuration: new Configuration(),
  configurationIndex: 1,
  size: 0,
};

/** Creates a store whose sink methods are overridden by `change`. */
function withSink(
  change: (sink: SnapshotSink, store: MinimalStore, commit: (bytes: Uint8Array) => void) => object,
): () => SnapshotStore {
  return () =>
    new (class extends MinimalStore {
      protected override sink(id: string, commit: (bytes: Uint8Array) => void): SnapshotSink {
        const sink = super.sink(id, commit);
        return { ...sink, ...change(sink, this, commit) };
      }
    })();
}

const faults: Record<string, () => SnapshotStore> = {
  'returns the number of bytes written, for any chunk size': withSink((sink) => ({
    write: async (chunk: Uint8Array) => Math.min(await sink.write(chunk), 65_536),
  })),
  'allows repeated close and cancel calls on a sink, in either order': withSink((sink) => {
    let ends = 0;
    return {
      async close() {
        ends += 1;
        if (ends > 1) throw new Error('closed before');
        await sink.close();
      },
    };
  }),
  'is initially empty': () =>
    new (class extends MinimalStore {
      override list(): SnapshotMeta[] {
        const [first] = super.list();
        return first === undefined ? [bogusMeta] : [first];
      }
    })(),
  'lists a snapshot with its metadata once it is closed': () =>
    new (class extends MinimalStore {
      override list(): SnapshotMeta[] {
        return super.list().map((meta) => ({ ...meta, configurationIndex: meta.index }));
      }
    })(),
  'keeps the previous snapshot while a new one is in progress or canceled': () =>
    new (class extends MinimalStore {
      override create(...args: Parameters<MinimalStore['create']>): SnapshotSink {
        this.snapshots.length = 0;
        return super.create(...args);
      }
    })(),
  'lists snapshots newest first, sorted numerically by term and then index': () =>
    new (class extends MinimalStore {
      override list(): SnapshotMeta[] {
        return super.list().sort((a, b) => (a.id < b.id ? 1 : -1));
      }
    })(),
  'assigns distinct IDs to snapshots with the same index and term': () =>
    new (class extends MinimalStore {
      protected override name(term: number, index: number): string {
        return `${term}-${index}`;
      }
    })(),
  'rejects unsupported snapshot versions': () =>
    new (class extends MinimalStore {
      protected override check(): void {}
    })(),
  'stores an empty snapshot': withSink((sink) => {
    let isEmpty = true;
    return {
      write(chunk: Uint8Array) {
        isEmpty = false;
        return sink.write(chunk);
      },
      close: () => (isEmpty ? sink.cancel() : sink.close()),
    };
  }),
  'preserves the order of writes that are not awaited': withSink((sink) => {
    let last: Promise<unknown> = Promise.resolve();
    let writes = 0;
    return {
      write(chunk: Uint8Array) {
        writes += 1;
        const written = writes === 7 ? nextTurn().then(() => sink.write(chunk)) : sink.write(chunk);
        last = Promise.all([last, written]);
        return written;
      },
      close: () => last.then(() => sink.close()),
    };
  }),
  'accepts multi-megabyte chunks': withSink((sink) => ({
    async write(chunk: Uint8Array) {
      await sink.write(chunk.subarray(0, 1_048_576));
      return chunk.length;
    },
  })),
  'lets the caller reuse a buffer once its write has resolved': withSink(
    (_sink, _store, commit) => {
      const chunks: Uint8Array[] = [];
      return {
        async write(chunk: Uint8Array) {
          chunks.push(chunk);
          return chunk.length;
        },
        close: async () => commit(concatBytes(chunks)),
      };
    },
  ),
  'ignores close and cancel, and rejects writes, on a finished sink': withSink((sink, store) => ({
    async cancel() {
      await sink.cancel();
      store.snapshots.splice(0);
    },
  })),
  'returns an independent copy of the content to each reader': () =>
    new (class extends MinimalStore {
      protected override async *read(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
        yield bytes;
      }
    })(),
  'allows a reader to be closed before or after its first chunk': () =>
    new (class extends MinimalStore {
      protected override async *read(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
        let isDone = false;
        try {
          yield copyBytes(bytes);
          isDone = true;
        } finally {
          if (!isDone) this.snapshots.length = 0;
        }
      }
    })(),
  "allows a reader's optional close() to be repeated, without affecting other readers": () =>
    new (class extends MinimalStore {
      override open(id: string): OpenSnapshot {
        const { meta, reader } = super.open(id);
        // Clears the bytes that every reader of this snapshot shares.
        const close = () => this.snapshots[0]?.bytes.fill(0);
        return { meta, reader: Object.assign(reader, { close }) };
      }
    })(),
  'fails to open a missing or invalid snapshot ID': () =>
    new (class extends MinimalStore {
      override open(id: string): OpenSnapshot {
        const [first] = this.snapshots;
        if (first !== undefined) return super.open(id);
        return { meta: bogusMeta, reader: this.read(new Uint8Array()) };
      }
    })(),
};

/** A store that wrongly commits incomplete snapshots on restart. */
const commitsOnRestart: StoreFactory<SnapshotStore> = {
  open: () =>
    new (class extends MinimalStore {
      readonly unfinished: SnapshotSink[] = [];
      override create(...args: Parameters<MinimalStore['create']>): SnapshotSink {
        const sink = super.create(...args);
        this.unfinished.push(sink);
        return sink;
      }
      async restart(): Promise<void> {
        for (const sink of this.unfinished) await sink.close();
      }
    })(),
  async reopen(store) {
    if ('restart' in store && typeof store.restart === 'function') await store.restart();
    return store;
  },
  close: () => {},
};
const reopenCase = 'retains only completed snapshots across a restart';
const correct: StoreFactory<SnapshotStore> = {
  open: () => new MinimalStore(),
  reopen: (store) => store,
  close: () => {},
};

describe('snapshotStoreConformance', () => {
  const cases = snapshotStoreConformance(correct);

  it('has a faulty store for every case', () => {
    expect([...Object.keys(faults), reopenCase]).toEqual(cases.map(({ name }) => name));
  });

  it.each(cases.map(({ name, run }) => [name, run] as const))(
    'passes a correct store: %s',
    (_name, run) => run(),
  );

  it.each(Object.entries(faults))('catches a store that violates: %s', async (name, open) => {
    const factory = { open, close: () => {} };
    const found = snapshotStoreConformance(factory).find((one) => one.name === name);
    await expect(found?.run()).rejects.toThrow();
  });

  it(`catches a store that violates: ${reopenCase}`, async () => {
    const found = snapshotStoreConformance(commitsOnRestart).find(
      ({ name }) => name === reopenCase,
    );
    await expect(found?.run()).rejects.toThrow();
  });

  it('runs only the sink cases when retainsSnapshots is false', async () => {
    const factory = { open: newDiscardSnapshotStore, close: () => {} };
    const few = snapshotStoreConformance(factory, { retainsSnapshots: false });
    expect(few).toHaveLength(2);
    for (const { run } of few) await run();
    const all = snapshotStoreConformance(factory);
    const failed = await Promise.allSettled(all.map(({ run }) => run()));
    expect(failed.filter(({ status }) => status === 'rejected').length).toBeGreaterThan(5);
  });
});
