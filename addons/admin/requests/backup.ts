import { errors, type OpenSnapshot, RaftState, type SnapshotMeta } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import {
  assertBoolean,
  assertBytes,
  assertFiniteNumber,
  assertNonEmptyString,
  assertString,
  objectOf,
  orNull,
} from '../../../internal/validators.ts';
import { hasCode, openState } from '../../../raft/internal.ts';
import { assertLastSnapshotServes } from '../last-snapshot.ts';
import { encodeOwnedBytes, readID, readNothing, readPrintable } from './bodies.ts';
import { assertClusterID, ENQUEUE_TIMEOUT_MS } from './members.ts';
import {
  type AdminTarget,
  adminRequest,
  createHandler,
  type Handler,
  requireNode,
} from './request.ts';
import { rechunk, type Stream, type StreamSlot, streamError } from './stream-slot.ts';

/** How long to wait for a server to apply the leader's barrier. */
const CATCH_UP_MS = 30_000;

/** Metadata of the snapshot that a server is about to send. */
export type OpenedBackup = Pick<SnapshotMeta, 'version' | 'id' | 'index' | 'term' | 'size'>;

/** Asks the leader of the cluster with this ID to commit a barrier. Returns the applied index. */
export const BARRIER = adminRequest(50, 'barrier', readPrintable, assertFiniteNumber);

/** Takes a snapshot that includes entry `index`, or of the current state if `index` is `null`. */
export const OPEN_BACKUP = adminRequest(
  51,
  'backup',
  objectOf({ stream: assertNonEmptyString, index: orNull(assertFiniteNumber) }),
  objectOf<OpenedBackup>({
    version: assertFiniteNumber,
    id: readID,
    index: assertFiniteNumber,
    term: assertFiniteNumber,
    size: assertFiniteNumber,
  }),
);

/** Reads the next chunk of the state. An empty chunk marks the end. */
export const READ_BACKUP = adminRequest(
  52,
  'read backup',
  objectOf({ stream: assertNonEmptyString, offset: assertFiniteNumber }),
  assertBytes,
);

/** Closes the named download or upload. */
export const END_STREAM = adminRequest(53, 'end stream', assertNonEmptyString, readNothing);

class Download implements Stream {
  readonly meta: OpenedBackup;
  readonly #snapshot: ReleasableReader;
  readonly #chunks: AsyncIterator<Uint8Array, void>;
  #offset = 0;

  constructor({ meta: { version, id, index, term, size }, reader }: OpenSnapshot) {
    this.meta = { version, id, index, term, size };
    this.#snapshot = new ReleasableReader(reader);
    this.#chunks = rechunk(this.#snapshot);
  }

  async read(offset: number): Promise<Uint8Array> {
    if (offset !== this.#offset) throw streamError(`expected byte ${this.#offset}, got ${offset}`);
    const next = await this.#chunks.next();
    if (next.done === true) return new Uint8Array();
    this.#offset += next.value.length;
    return next.value;
  }

  release(): Promise<void> {
    return this.#snapshot.release();
  }
}

async function takeSnapshot(target: AdminTarget, index: number | null): Promise<void> {
  const raft = requireNode(target);
  if (index !== null) await raft.waitForApplied(index, CATCH_UP_MS);
  // A state on disk is read in place, so a checkpoint would only delay the first byte.
  if (raft.access.fullSnapshots !== null) return;
  const error = await raft.snapshot().error();
  // No new snapshot is possible now, but the newest one in the store may be new enough.
  if (error instanceof errors.ErrNothingNewToSnapshot || hasCode(error, 'ERR_SNAPSHOT_TOO_EARLY')) {
    const [newest] = await target.snapshots.list();
    if (newest !== undefined && newest.index >= (index ?? 0)) return;
  }
  if (error !== null) await assertLastSnapshotServes(error, target, index, 'add --stale');
}

/**
 * Creates the handlers for `quorate backup`. The CLI builds the archive, because these handlers
 * must run without `node:zlib`.
 */
export function backupHandlers(target: AdminTarget, slot: StreamSlot): Handler[] {
  return [
    createHandler(BARRIER, async (clusterID) => {
      assertClusterID(target.status(), clusterID);
      await requireNode(target).barrier(CATCH_UP_MS);
      return target.status().fsmIndex;
    }),
    createHandler(OPEN_BACKUP, async ({ stream, index }, caller) => {
      const { meta } = await slot.open(stream, caller.name, async (isWanted) => {
        await takeSnapshot(target, index);
        const options = { convert: target.backupState, isWanted };
        return new Download(await openState(requireNode(target).access, target.snapshots, options));
      });
      const fields = { caller: caller.name, index: meta.index, bytes: meta.size };
      target.logger.info(fields, 'sending a backup');
      return meta;
    }),
    createHandler(
      READ_BACKUP,
      ({ stream, offset }) => slot.use(stream, Download, (download) => download.read(offset)),
      encodeOwnedBytes,
    ),
    createHandler(END_STREAM, (stream) => slot.end(stream).then(() => null)),
  ];
}

const readSnapshotResult = objectOf({
  index: assertFiniteNumber,
  size: assertFiniteNumber,
  isCheckpoint: assertBoolean,
});

/** Asks a server of the cluster with this ID to take a snapshot. It needs no leader. */
export const TAKE_SNAPSHOT = adminRequest(42, 'snapshot', assertString, readSnapshotResult);

/** Handles {@link TAKE_SNAPSHOT}. */
export function takeSnapshotHandler(target: AdminTarget): Handler {
  return createHandler(TAKE_SNAPSHOT, async (clusterID, caller) => {
    target.logger.info({ caller: caller.name }, 'admin request: take a snapshot');
    const raft = requireNode(target);
    assertClusterID(target.status(), clusterID);
    // A snapshot needs an applied entry after the newest configuration. An idle cluster has none.
    if (raft.state() === RaftState.Leader) await raft.barrier(ENQUEUE_TIMEOUT_MS).error();
    await raft.snapshot();
    const [newest] = await target.snapshots.list();
    if (newest === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'there is no snapshot');
    return {
      index: newest.index,
      size: newest.size,
      isCheckpoint: Boolean(raft.access.fullSnapshots),
    };
  });
}
