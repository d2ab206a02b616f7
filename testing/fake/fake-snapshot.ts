import { concatBytes, copyBytes } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { ErrNothingNewToSnapshot, performStep } from '../../raft/errors.ts';
import type { FSM, FSMSnapshot } from '../../raft/ports/fsm.ts';
import {
  type OpenSnapshot,
  type SnapshotMeta,
  type SnapshotSink,
  SnapshotVersionMax,
} from '../../raft/ports/snapshot.ts';
import { sizeMismatchError } from '../../raft/runtime/snapshot/chunk-pump.ts';
import { persistInto } from '../../raft/runtime/snapshot/persist.ts';
import { checkRestore } from '../../raft/runtime/snapshot/restore-fsm.ts';
import { snapshotTooEarly } from '../../raft/runtime/snapshot/snapshot-configuration.ts';

/** Serializes and releases a snapshot. */
export async function persistToBytes(snapshot: FSMSnapshot): Promise<Uint8Array> {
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
    await snapshot.release();
  }
  return concatBytes(chunks);
}

/** Takes a snapshot at the given position, and keeps it in memory. */
export async function takeSnapshot(
  fsm: FSM,
  at: Pick<SnapshotMeta, 'index' | 'term' | 'configuration' | 'configurationIndex'>,
): Promise<OpenSnapshot> {
  if (at.index === 0) throw ErrNothingNewToSnapshot;
  const snapshot = await performStep('ERR_SNAPSHOT', 'failed to start snapshot', async () =>
    fsm.snapshot(),
  );
  if (at.index < at.configurationIndex) {
    await snapshot.release();
    throw snapshotTooEarly(at.configurationIndex, at.index);
  }
  const bytes = await performStep('ERR_SNAPSHOT', 'failed to persist snapshot', () =>
    persistToBytes(snapshot),
  );
  return {
    meta: { version: 1, id: `${at.term}-${at.index}`, ...at, peers: null, size: bytes.length },
    reader: readCopies([bytes]),
  };
}

async function* readCopies(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield copyBytes(chunk);
}

/** Reads a snapshot into memory, and rejects if a node would refuse to restore it. */
export async function readChecked(fsm: FSM, { meta, reader }: OpenSnapshot): Promise<OpenSnapshot> {
  if (meta.version > SnapshotVersionMax) {
    throw new RaftError('ERR_UNSUPPORTED_SNAPSHOT', `unsupported snapshot version ${meta.version}`);
  }
  const chunks = await Array.fromAsync(reader, copyBytes);
  const sizeBytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  if (sizeBytes !== meta.size) throw sizeMismatchError(meta.size, sizeBytes);
  await checkRestore(fsm, { meta, reader: readCopies(chunks) }, systemClock);
  return { meta, reader: readCopies(chunks) };
}
