import { utf8ToString } from '../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import { oneOf } from '../world/one-of.ts';
import type { SimDisk } from './disk.ts';
import { SimDirectory, type SimEntry, SimFile } from './file-tree.ts';
import { logDirectory } from './log-in-files.ts';
import { snapshotDirectory } from './snapshot-files.ts';

const CHECKSUM_KEY = '"MetaCRC"';

/** The files of a snapshot in which a changed bit can be found: metadata of Go has no checksum. */
function checkedFiles([name, snapshot]: readonly [string, SimEntry]): SimFile[] {
  if (!(snapshot instanceof SimDirectory)) return [];
  const [state, meta] = ['state.bin', 'meta.json'].map((part) => snapshot.visible.get(part));
  const isChecked = meta instanceof SimFile && utf8ToString(meta.visible).includes(CHECKSUM_KEY);
  const isComplete = !name.endsWith('.tmp');
  return [state, isChecked && isComplete ? meta : null].filter((file) => file instanceof SimFile);
}

/** Half of the damage to metadata also hits its checksum, which must not turn the check off. */
function damageChecksum(file: SimFile, random: Random): void {
  const text = utf8ToString(file.durable);
  const start = text.indexOf(CHECKSUM_KEY);
  if (start >= 0 && random.next() < 0.5) file.rot(random, file.durable.length, start);
}

/** Changes a bit or two of a snapshot; false when there is none. */
export function damageSnapshot(disk: SimDisk): boolean {
  const snapshots = snapshotDirectory(disk.files)?.visible ?? [];
  const file = oneOf(disk.random, [...snapshots].flatMap(checkedFiles));
  if (file === undefined) return false;
  file.rot(disk.random);
  damageChecksum(file, disk.random);
  disk.isDamaged = true;
  return true;
}

/** Deletes the state of a snapshot, as a job that cleans up may; false when there is none. */
export function deleteSnapshotState(disk: SimDisk): boolean {
  const names = [...(snapshotDirectory(disk.files)?.visible ?? [])];
  const [, snapshot] =
    oneOf(
      disk.random,
      names.filter(([name]) => !name.endsWith('.tmp')),
    ) ?? [];
  if (!(snapshot instanceof SimDirectory)) return false;
  snapshot.change(['state.bin', null]);
  snapshot.sync()();
  disk.isDamaged = true;
  return true;
}

/** Changes a bit of an entry; false when there is none, or it is being deleted. */
export function damageEntry(disk: SimDisk): boolean {
  const files = logDirectory(disk.files);
  return files === null ? damageRecord(disk) : damageSegment(disk, files);
}

/**
 * Cuts a file of the log short; false when there is none. Entries are only appended, so an older
 * copy of the file looks the same.
 */
export function cutSegment(disk: SimDisk): boolean {
  const names = logDirectory(disk.files)?.visible.values() ?? [];
  const file = oneOf(
    disk.random,
    [...names].filter((entry) => entry instanceof SimFile),
  );
  if (file === undefined) return false;
  file.cut(randomInteger(disk.random, 0, file.lastWriteAt));
  disk.isDamaged = true;
  return true;
}

function damageRecord(disk: SimDisk): boolean {
  const { durable, visible } = disk;
  const { firstIndex, lastIndex } = durable;
  if (lastIndex === 0) return false;
  const index = randomInteger(disk.random, firstIndex, lastIndex);
  if (visible.entry(index) === undefined) return false;
  const bit = randomInteger(disk.random, 0, 1_000_000);
  for (const image of [durable, visible]) image.rot(index, bit);
  disk.isDamaged ||= visible.isRotten(index);
  return visible.isRotten(index);
}

/** Spares the last write: it may not be acknowledged yet, and then looks like a torn one. */
function damageSegment(disk: SimDisk, directory: SimDirectory): boolean {
  const files = [...directory.visible.values()]
    .filter((file) => file instanceof SimFile)
    .filter(({ lastWriteAt }) => lastWriteAt > 0);
  const file = oneOf(disk.random, files);
  if (file === undefined) return false;
  file.rot(disk.random, file.lastWriteAt);
  disk.isDamaged = true;
  return true;
}
