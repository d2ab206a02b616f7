/** Moves a set of files so that a server never starts on a partial set, even after a crash. */
import { cp, lstat, readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { FILE_MODE } from '../../../internal/files/modes.ts';
import {
  nodeFileSystem,
  readChunks,
  remove,
  rename,
  syncDirectory,
  syncTree,
  writeBulkFile,
} from '../../../internal/files/node-file-system.ts';
import { assertNonEmptyString, listOf, objectOf } from '../../../internal/validators.ts';
import { codeOf } from '../../../raft/internal.ts';
import { nullIfMissing, RESET_MARKER_FILE } from '../../../store/internal.ts';

/** The source and destination of a file or directory. */
export interface Move {
  readonly from: string;
  readonly to: string;
}

const readMoves = listOf(objectOf<Move>({ from: assertNonEmptyString, to: assertNonEmptyString }));

/** Copies a file or directory. Regular files bypass `cp`, which cannot sync them in steps. */
function copyTree(from: string, to: string): Promise<void> {
  async function filter(source: string, target: string): Promise<boolean> {
    const found = await stat(source);
    if (!found.isFile()) return true;
    await writeBulkFile(target, readChunks(source), { mode: found.mode });
    return false;
  }
  return cp(from, to, { recursive: true, dereference: true, filter });
}

/** Moves a file idempotently. A cross-device copy is renamed into place only when complete. */
async function move({ from, to }: Move): Promise<void> {
  const exists = async (path: string) => (await lstat(path).catch(nullIfMissing)) !== null;
  if (!(await exists(from))) return;
  await nodeFileSystem.makeDirectory(dirname(to));
  try {
    if (!(await exists(to))) await rename(from, to);
  } catch (error) {
    if (codeOf(error) !== 'EXDEV') throw error;
    await copyTree(from, `${to}.tmp`);
    await syncTree(`${to}.tmp`);
    await rename(`${to}.tmp`, to);
  }
  await syncDirectory(dirname(to));
  await remove(from);
  await syncDirectory(dirname(from));
}

/** Reads the planned moves from the reset marker in a store directory. */
export async function readResetMarker(store: string): Promise<Move[]> {
  const moves = readMoves(
    RESET_MARKER_FILE,
    JSON.parse(await readFile(join(store, RESET_MARKER_FILE), 'utf8')),
  );
  return moves.map(({ from, to }) => ({ from: resolve(store, from), to: resolve(store, to) }));
}

/** Stores relative paths, because the disk may be mounted elsewhere on the next run. */
async function writeResetMarker(store: string, moves: readonly Move[]): Promise<void> {
  const mark = join(store, RESET_MARKER_FILE);
  const list = moves.map(({ from, to }) => ({
    from: relative(store, from),
    to: relative(store, to),
  }));
  await writeFile(`${mark}.tmp`, JSON.stringify(list), { mode: FILE_MODE });
  await syncTree(`${mark}.tmp`);
  await rename(`${mark}.tmp`, mark);
  await syncDirectory(store);
}

/** Performs the moves. Marker files prevent the stores from opening until all moves are durable. */
export async function moveAside(stores: readonly string[], moves: readonly Move[]): Promise<void> {
  for (const store of stores) await writeResetMarker(store, moves);
  for (const one of moves) await move(one);
  for (const store of stores) {
    await remove(join(store, RESET_MARKER_FILE));
    await syncDirectory(store);
  }
}
