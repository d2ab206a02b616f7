import { concatBytes, copyBytes } from '../../internal/bytes.ts';
import { SettableFuture, type SnapshotFuture } from '../../raft/future.ts';
import type { FSMSnapshot } from '../../raft/ports/fsm.ts';
import type { OpenSnapshot, SnapshotMeta, SnapshotSink } from '../../raft/ports/snapshot.ts';
import { persistInto } from '../../raft/runtime/fsm/persist.ts';

/** The bytes that a snapshot writes. */
export async function persisted(snapshot: FSMSnapshot): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  try {
    const sink: SnapshotSink = {
      id: () => 'fake',
      write: async (chunk) => {
        chunks.push(copyBytes(chunk));
        return chunk.length;
      },
      close: async () => {},
      cancel: async () => {},
    };
    await persistInto(sink, snapshot);
  } finally {
    snapshot.release();
  }
  return concatBytes(chunks);
}

/** A snapshot that a fake node has taken; it is kept by its future alone. */
export class FakeSnapshot extends SettableFuture<void> implements SnapshotFuture {
  #taken: OpenSnapshot | null = null;

  /** It is complete. */
  taken(
    at: Pick<SnapshotMeta, 'index' | 'term' | 'configuration' | 'configurationIndex'>,
    bytes: Uint8Array,
  ): void {
    this.#taken = {
      meta: { version: 1, id: `${at.term}-${at.index}`, ...at, peers: null, size: bytes.length },
      reader: (async function* () {
        yield bytes;
      })(),
    };
    this.succeed();
  }

  async open(): Promise<OpenSnapshot> {
    const taken = this.#taken;
    this.#taken = null;
    if (taken === null) throw new Error('there is no snapshot to open, or it was opened before');
    return taken;
  }
}
