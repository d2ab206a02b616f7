import { copyBytes } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { EffectOf } from '../../core/effect.ts';
import {
  isReadableSnapshotSink,
  type ReadableSnapshotSink,
  type SnapshotSink,
} from '../../ports/snapshot.ts';

/** The largest backup that is also kept in memory. */
const MAX_READABLE_COPY_BYTES = 512 * 1024 * 1024;

/**
 * Makes the sink of a user restore readable before it is closed, by keeping a copy of its data in
 * memory. Closing a sink cannot be undone, so the leader must restore its FSM and confirm its quorum
 * first (invariant 10: never overwrite committed entries). Returns `sink` itself if it is readable
 * already, or if the backup is too large.
 */
export function withReadableCopy(
  sink: SnapshotSink,
  backup: EffectOf<'writeRestore'>,
): SnapshotSink | ReadableSnapshotSink {
  const { version, index, term, configuration, configurationIndex, size } = backup;
  if (isReadableSnapshotSink(sink) || size > MAX_READABLE_COPY_BYTES) return sink;
  const meta = { version, index, term, peers: null, configuration, configurationIndex, size };
  const chunks: Uint8Array[] = [];
  async function* read(): AsyncGenerator<Uint8Array, void> {
    // The data is read twice, and the FSM may modify the chunks that it receives.
    for (const chunk of chunks) yield copyBytes(chunk);
  }
  return {
    id: () => sink.id(),
    write: (chunk) => {
      chunks.push(copyBytes(chunk));
      return sink.write(chunk);
    },
    read: async () => ({ meta: { ...meta, id: sink.id() }, reader: read() }),
    close: () => sink.close(),
    cancel: () => sink.cancel(),
  };
}

/** The error for a backup that would have to be stored before the leader confirms its quorum. */
export function tooLargeToRollBack(sizeBytes: number): RaftError {
  return new RaftError(
    'ERR_SNAPSHOT',
    `cannot roll back a restore of ${sizeBytes} bytes if it fails: give the snapshot store's ` +
      'sinks a read() method, or restore into a cluster with a single voter',
  );
}
