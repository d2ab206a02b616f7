import {
  Configuration,
  LogType,
  RaftState,
  type ReadableSnapshotSink,
  SnapshotVersionMax,
} from '../../../index.ts';
import { invalidArgument, invalidConfig } from '../../../internal/checks.ts';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import { fillYoungHeap } from '../../../internal/memory/gc.ts';
import { isPrivateStream } from '../../../internal/memory/ownership.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import {
  assertBoolean,
  assertBytes,
  assertFiniteNumber,
  assertNonEmptyString,
  objectOf,
  orNull,
} from '../../../internal/validators.ts';
import { codeOf, isReadableSnapshotSink } from '../../../raft/internal.ts';
import { freeFrameOf } from '../protocol/frames.ts';
import { readNothing, readPrintable } from './bodies.ts';
import { assertClusterID } from './members.ts';
import {
  type AdminTarget,
  adminRequest,
  type Caller,
  createHandler,
  type Handler,
  requireNode,
} from './request.ts';
import { CHUNK_BYTES, type Stream, type StreamSlot, streamError } from './stream-slot.ts';

/** A longer log is assumed to contain commands, and is not scanned. */
const MAX_UNUSED_ENTRIES = 1000;
/** How long a restore may wait in the leader's queue. */
const QUEUE_TIMEOUT_MS = 30_000;
/** After these errors of `raft.restore()` the state is unchanged. */
const REJECTION_CODES = new Set([
  'ERR_NOT_LEADER',
  'ERR_ENQUEUE_TIMEOUT',
  'ERR_LEADERSHIP_TRANSFER_IN_PROGRESS',
  'ERR_RESTORE_IN_PROGRESS',
  'ERR_RESTORE_TOO_EARLY',
  'ERR_UNSUPPORTED_SNAPSHOT',
  'ERR_SNAPSHOT_SIZE_MISMATCH',
  'ERR_SNAPSHOT',
  'ERR_FSM_RESTORE',
  'ERR_NO_SPACE',
  'ERR_INVALID_CONFIG',
]);

/** What was uploaded: the version, index and size of the snapshot, and its CRC-32. */
const readUploaded = objectOf({
  stream: assertNonEmptyString,
  version: assertFiniteNumber,
  index: assertFiniteNumber,
  size: assertFiniteNumber,
  crc: assertFiniteNumber,
});

/** The result of a restore whose outcome is known. */
const readRestored = objectOf({
  /** A member that has applied this index has the restored state. */
  index: assertFiniteNumber,
  /** Why nothing was changed; `null` if the state was replaced. */
  rejection: orNull(readPrintable),
});

/** Asks whether the cluster has never had a command. */
export const IS_UNUSED = adminRequest(54, 'is unused', readNothing, assertBoolean);

/** Begins an upload to a server of this cluster. */
export const OPEN_UPLOAD = adminRequest(
  55,
  'upload',
  objectOf({ stream: assertNonEmptyString, clusterID: readPrintable }),
  readNothing,
);

/** Sends the next chunk of the state. */
export const WRITE_UPLOAD = {
  ...adminRequest(
    56,
    'write upload',
    objectOf({ stream: assertNonEmptyString, bytes: assertBytes }),
    readNothing,
  ),
  maxBytes: CHUNK_BYTES + 4096,
};

/** Replaces the cluster's state with the upload. After an error, the outcome is unknown. */
export const RESTORE = adminRequest(57, 'restore', readUploaded, readRestored);

/**
 * An upload, staged in a snapshot sink that is never closed, so the store does not list it and a
 * crash discards it.
 */
class Upload implements Stream {
  readonly sink: ReadableSnapshotSink;
  size = 0;
  crc = 0;
  isUsed = false;

  constructor(sink: ReadableSnapshotSink) {
    this.sink = sink;
  }

  async write(bytes: Uint8Array): Promise<null> {
    const mayFree = isPrivateStream(this.sink);
    await this.sink.write(bytes);
    this.size += bytes.length;
    this.crc = crc32(bytes, 0, bytes.length, this.crc);
    // Even if the frame is freed, the socket's chunks that it was copied from are not.
    fillYoungHeap(bytes.length);
    if (mayFree) freeFrameOf(bytes);
    return null;
  }

  release(): Promise<void> {
    return this.sink.cancel().catch(() => {});
  }
}

async function isUnused({ logs }: AdminTarget): Promise<boolean> {
  const last = await logs.lastIndex();
  if ((await logs.firstIndex()) !== 1 || last > MAX_UNUSED_ENTRIES) return false;
  for (let index = 1; index <= last; index += 1) {
    if ((await logs.getLog(index)).type === LogType.LogCommand) return false;
  }
  return true;
}

async function openUpload({ snapshots, transport, status }: AdminTarget): Promise<Upload> {
  if (transport === undefined || status().isReplica) {
    throw invalidArgument('only a newRaft() node can be restored while it runs, not a replica');
  }
  const sink = await snapshots.create(SnapshotVersionMax, 0, 0, new Configuration(), 0, transport);
  if (isReadableSnapshotSink(sink)) return new Upload(sink);
  await sink.cancel();
  const text =
    'the sinks of this snapshot store have no read() method: call raft.restore() instead';
  throw invalidConfig(text);
}

async function restore(
  target: AdminTarget,
  upload: Upload,
  { version, index, size, crc }: ReturnType<typeof readUploaded>,
  caller: Caller,
): Promise<ReturnType<typeof readRestored>> {
  if (upload.isUsed) throw streamError('this upload has already been restored');
  upload.isUsed = true;
  if (upload.size !== size || upload.crc !== crc) {
    return { index: 0, rejection: 'the upload does not match the size or checksum of the backup' };
  }
  const raft = requireNode(target);
  const { meta, reader } = await upload.sink.read();
  const state = new ReleasableReader(reader);
  const fields = { caller: caller.name, index, bytes: size };
  target.logger.warn(fields, 'restoring a backup: writes are paused');
  const error = await raft
    .restore({ ...meta, version, index, size }, state, QUEUE_TIMEOUT_MS)
    .error();
  await state.release();
  if (error === null) {
    target.logger.warn(fields, 'restored a backup');
    return { index: target.status().fsmIndex, rejection: null };
  }
  target.logger.error({ ...fields, error }, 'failed to restore a backup');
  // A fatal error can have the same code as a harmless rejection.
  const isRejection = REJECTION_CODES.has(codeOf(error)) && raft.state() !== RaftState.Shutdown;
  if (isRejection) return { index: 0, rejection: error.message };
  throw error;
}

/** Creates the handlers for `quorate restore`. Writes continue until the upload is complete. */
export function restoreHandlers(target: AdminTarget, slot: StreamSlot): Handler[] {
  return [
    createHandler(IS_UNUSED, () => isUnused(target)),
    createHandler(OPEN_UPLOAD, async ({ stream, clusterID }, caller) => {
      assertClusterID(target.status(), clusterID);
      await slot.open(stream, caller.name, () => openUpload(target));
      // A caller that is killed cannot end its stream.
      void caller.disconnected.then(() => slot.end(stream));
      return null;
    }),
    createHandler(WRITE_UPLOAD, ({ stream, bytes }) =>
      slot.use(stream, Upload, (upload) => upload.write(bytes)),
    ),
    createHandler(RESTORE, (uploaded, caller) =>
      slot.use(uploaded.stream, Upload, (upload) => {
        // A restore that cannot commit never ends, and must not block the one that repairs it.
        const stopListening = requireNode(target).access.onUserRestore((hasReplaced) => {
          if (hasReplaced) void slot.end(uploaded.stream);
        });
        return restore(target, upload, uploaded, caller).finally(stopListening);
      }),
    ),
  ];
}
