import { join } from 'node:path';
import type { OpenSnapshot } from '../../../index.ts';
import { nodeFileSystem } from '../../../internal/files/node-file-system.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { humanizeBytes, humanizeCount, QUORATE } from '../../../internal/text.ts';
import {
  asError,
  compareSnapshots,
  NEEDED_SNAPSHOT,
  type SnapshotEnd,
} from '../../../raft/internal.ts';
import { FileSnapshotReader, parseSnapshotName } from '../../../snapshot/internal.ts';
import { throwUnlessCorruption } from '../../../store/internal.ts';
import {
  type DataPaths,
  findDataPaths,
  LINK_SNAPSHOTS,
  NotADataDirectory,
  SNAPSHOTS,
} from '../../admin/stored/data-paths.ts';
import {
  checkState,
  identifySnapshots,
  ignoreCorruption,
  isStoredCheckpoint,
  listSnapshots,
  readMeta,
} from '../../admin/stored/read-snapshots.ts';
import { readStoredRecord } from '../../admin/stored/read-store.ts';
import { refusal } from '../terminal/exit.ts';
import { formatAge } from './inspect.ts';
import { saveBackup } from './pipes.ts';

/** A running node may delete a snapshot before we open it. A retry finds the newer one. */
const MAX_ATTEMPTS = 3;
const CHECKPOINT_MESSAGE = `a checkpoint, which does not contain the durable state machine's data
do: start the server, and run "${QUORATE} backup ADDRESS FILE" (--stale without a leader)`;

async function openVerified(snapshot: string, id: string): Promise<OpenSnapshot> {
  const stored = await readMeta(join(snapshot, 'meta.json'), id);
  const path = join(snapshot, 'state.bin');
  const crc = await checkState(path, stored);
  return {
    meta: stored.meta,
    reader: new FileSnapshotReader(await nodeFileSystem.open(path), crc),
  };
}

/** Returns the newest snapshot that the node is known to have stored, even if it is lost. */
async function findNewestStored({ stores, snapshots }: DataPaths): Promise<SnapshotEnd> {
  // An unreadable log store must not prevent the rescue of a snapshot.
  const needed = await readStoredRecord(stores, NEEDED_SNAPSHOT).catch(
    () => NEEDED_SNAPSHOT.initial,
  );
  const named: readonly SnapshotEnd[] = await identifySnapshots(snapshots);
  return named.reduce((one, other) => (compareSnapshots(other, one) > 0 ? other : one), needed);
}

async function openNewestValid(
  directory: string,
  { snapshots, unreadable }: DataPaths,
): Promise<OpenSnapshot> {
  if (snapshots === null && unreadable.length > 0) throw unreadable[0];
  if (snapshots === null) {
    throw new NotADataDirectory(
      `found no directory "${SNAPSHOTS}" in ${directory}: if the snapshots are elsewhere, ${LINK_SNAPSHOTS}`,
    );
  }
  let failure = 'there is none yet';
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    for (const { id } of await listSnapshots(snapshots)) {
      const snapshot = join(snapshots, id);
      if (await isStoredCheckpoint(snapshot).catch(ignoreCorruption)) {
        throw new NotADataDirectory(
          `cannot back up ${directory}: its snapshot is ${CHECKPOINT_MESSAGE}`,
        );
      }
      try {
        return await openVerified(snapshot, id);
      } catch (error) {
        throwUnlessCorruption(error);
        failure = asError(error).message;
      }
    }
  }
  const advice = 'take one with raft.snapshot()';
  throw new NotADataDirectory(
    `cannot find a valid snapshot in ${directory}: ${failure}; ${advice}`,
  );
}

/**
 * Saves a node's newest valid snapshot as an archive. This does not lock the log store, so the
 * node may be running.
 *
 * @param allowsOlder if false, refuses when a newer snapshot is corrupt or missing
 * @returns a summary to print, including the snapshot's age
 * @throws NotADataDirectory if there is no snapshot, or only a checkpoint; a system error if a file
 *   cannot be read or written
 */
export async function backUp(
  directory: string,
  file: string,
  allowsOlder = false,
): Promise<string> {
  const places = await findDataPaths(directory);
  // Read this first, because a running node may store a newer snapshot at any time.
  const newest = await findNewestStored(places);
  const { meta, reader } = await openNewestValid(directory, places);
  const takenMs = parseSnapshotName(meta.id)?.wallMs;
  const state = new ReleasableReader(reader);
  const isOlder = compareSnapshots(meta, newest) < 0;
  const lost = `the newest snapshot, up to entry ${humanizeCount(newest.index)}, is corrupt or missing`;
  if (isOlder && !allowsOlder) {
    await state.release();
    const older = `the older snapshot, up to entry ${humanizeCount(meta.index)}`;
    throw refusal(lost, `back up another server, or add --stale to save ${older}`);
  }
  const backup = { meta, cluster: '', time: new Date(takenMs ?? 0), isStale: true, state };
  await saveBackup(file, backup).finally(() => state.release());
  const what = `${humanizeBytes(meta.size)} of state up to entry ${humanizeCount(meta.index)}`;
  const taken = takenMs === undefined ? 'at an unknown time' : formatAge(takenMs);
  const saved = `saved snapshot ${meta.id}: ${what}\nit was taken ${taken}; later writes are not included`;
  return isOlder ? `${saved}\nSTALE: ${lost}` : saved;
}
