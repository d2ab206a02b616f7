import { cp, mkdir, open, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { asError } from '../../../raft/errors.ts';
import type { SnapshotMeta } from '../../../raft/ports/snapshot.ts';
import { ageOf, newestFirst } from '../../../snapshot/snapshot-name.ts';
import { syncDirectory } from '../../../store/data-files.ts';
import { throwUnlessDamage } from '../findings.ts';
import { findPlaces, findStores, LOST_AND_FOUND, NotADataDirectory } from '../places.ts';
import { checkState, isStoredCheckpoint, ONLY_A_CHECKPOINT, readMeta } from '../read-snapshots.ts';
import { shownAge } from './inspect.ts';

/** A running node may delete a snapshot during the copy; then there is a newer one. */
const MAX_ATTEMPTS = 3;

async function syncFile(path: string): Promise<void> {
  const file = await open(path, 'r+');
  await file.sync().finally(() => file.close());
}

/** The snapshots of a directory, newest first, by what their names and descriptions say. */
async function list(directory: string): Promise<SnapshotMeta[]> {
  const metas: SnapshotMeta[] = [];
  for (const name of await readdir(directory)) {
    if (name.endsWith('.tmp') || name === LOST_AND_FOUND) continue;
    try {
      metas.push((await readMeta(join(directory, name, 'meta.json'), name)).meta);
    } catch (error) {
      throwUnlessDamage(error);
    }
  }
  return metas.sort(newestFirst);
}

/** Copies a snapshot completely or not at all: it gets its name after its checksum was verified. */
export async function copySnapshot(from: string, to: string, id: string): Promise<void> {
  const temporary = join(to, `${id}.tmp`);
  try {
    await rm(temporary, { recursive: true, force: true });
    await cp(join(from, id), temporary, { recursive: true });
    const stored = await readMeta(join(temporary, 'meta.json'), id);
    await checkState(join(temporary, 'state.bin'), stored);
    for (const name of await readdir(temporary)) await syncFile(join(temporary, name));
    await syncDirectory(temporary);
    await rm(join(to, id), { recursive: true, force: true });
    await rename(temporary, join(to, id));
    await syncDirectory(to);
  } catch (error) {
    await rm(temporary, { recursive: true, force: true });
    throw error;
  }
}

async function refuseCheckpoint(directory: string, snapshot: string): Promise<void> {
  // The copy reports a file that is missing or damaged.
  if (!(await isStoredCheckpoint(snapshot).catch(throwUnlessDamage))) return;
  throw new NotADataDirectory(
    `expected a snapshot in ${directory}, got ${ONLY_A_CHECKPOINT}\n` +
      'do: start the server, and run: npx quorate backup ADDRESS FILE (--stale without a leader)',
  );
}

/**
 * Copies the newest whole snapshot of a node into `target`/snapshots. The node may run: the files
 * of its store are not touched.
 *
 * @returns what was copied, and how old it is
 * @throws NotADataDirectory when there is no snapshot but a checkpoint or nothing, or `target` has
 *   the store of a node; the error of the system if a file may not be read or written
 */
export async function backUp(directory: string, target: string): Promise<string> {
  const { snapshots, unreadable } = await findPlaces(directory);
  if (snapshots === null && unreadable.length > 0) throw unreadable[0];
  // A directory for backups may also have subdirectories of other users.
  const [store] = await findStores(target, []);
  if (store !== undefined) {
    throw new NotADataDirectory(`expected a directory for backups, got ${target} with ${store}`);
  }
  const to = join(target, 'snapshots');
  let failure = 'there is none yet';
  for (let attempt = 0; snapshots !== null && attempt < MAX_ATTEMPTS; attempt += 1) {
    for (const { id, index, size } of await list(snapshots)) {
      await refuseCheckpoint(directory, join(snapshots, id));
      await mkdir(to, { recursive: true });
      try {
        await copySnapshot(snapshots, to, id);
        const takenMs = ageOf(id)?.wallMs;
        const taken = takenMs === undefined ? 'at an unknown time' : shownAge(takenMs);
        const copied = `copied snapshot ${id}: the state up to entry ${index}, ${size} bytes`;
        return `${copied}\nit was taken ${taken}; later writes are not in it`;
      } catch (error) {
        throwUnlessDamage(error);
        failure = asError(error).message;
      }
    }
  }
  const advice = 'let the node take one (raft.snapshot())';
  throw new NotADataDirectory(`expected a whole snapshot in ${directory}: ${failure}; ${advice}`);
}
