/**
 * Detects raft-boltdb and raft-wal files, so that a Go data directory is not treated as empty.
 *
 * A BoltDB file is recognized by its content. However, closing a file releases every POSIX lock
 * that this process holds on it, such as the lock on the application's own database. The search
 * therefore opens as few files as it can.
 */

import { open, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { RaftError } from '../raft-error.ts';
import { QUORATE } from '../text.ts';
import { isError } from '../type-guards.ts';

/** BoltDB's magic number, which follows the first page's header. */
export const BOLT_MAGIC = 0xed0cdaed;
const MAGIC_OFFSET = 16;
/** A new BoltDB file has four pages of at least 1 KiB each. Lock files are smaller. */
const MIN_BOLT_BYTES = 4096;
/** The names that Go services give to their Raft stores. It must not match `catalog.db`. */
const USUAL_NAME = /^((.*[-_.])?raft.*|(logs?|stable)([-_]?store)?|wal-meta)\.(db|dat|bolt)$/;
const WAL_SEGMENT = /^\d{20}-[0-9a-f]{16}\.wal$/;
/** LMDB and SQLite files. Never open these: closing one releases this process's locks on it. */
const LOCKED_BY_OTHERS = /\.mdb$|-(lock|shm|wal|journal)$/;
/** The sticky bit, which marks shared directories such as /tmp. */
const STICKY = 0o1000;

/**
 * Which files a search may open. Use `any-name` only where no store exists yet, which is when
 * ignoring a Go server's files would do harm.
 */
export type SearchScope = 'usual-names' | 'any-name';

/** True for a raft-wal segment file name. raft-wal keeps its segment list in a BoltDB file. */
export function isWALSegment(name: string): boolean {
  return WAL_SEGMENT.test(name);
}

async function isBoltFile(path: string): Promise<boolean> {
  try {
    const stats = await stat(path);
    if (!stats.isFile() || stats.size < MIN_BOLT_BYTES) return false;
    const file = await open(path, 'r');
    const read = file.read(Buffer.alloc(4), 0, 4, MAGIC_OFFSET).finally(() => file.close());
    return (await read).buffer.readUInt32LE() === BOLT_MAGIC;
  } catch (error) {
    // BoltDB files are readable only by their owner, and the Go service may have run as another
    // user.
    const isDenied = isError(error) && 'code' in error && error.code === 'EACCES';
    return isDenied && /(raft|logs?|stable|wal-meta)[^/\\]*\.(db|dat|bolt)$/.test(path);
  }
}

/** Finds BoltDB and raft-wal files in a directory and up to `depth` levels below it. */
export async function findGoFiles(
  directory: string,
  depth: number,
  scope: SearchScope,
): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
  const names = new Set(entries.map(({ name }) => name));
  const found: string[] = [];
  for (const entry of entries) {
    const { name } = entry;
    const path = join(directory, name);
    if (depth > 0 && !entry.isFile()) found.push(...(await findGoFiles(path, depth - 1, scope)));
    if (entry.isDirectory() || LOCKED_BY_OTHERS.test(name)) continue;
    if (names.has(`${name}-shm`) || names.has(`${name}-journal`)) continue;
    const mayOpen = scope === 'any-name' || USUAL_NAME.test(name);
    if (isWALSegment(name) || (mayOpen && (await isBoltFile(path)))) found.push(path);
  }
  return found.sort();
}

/** How many levels of subdirectories are searched. */
const SEARCH_DEPTH = 1;

/** Finds a BoltDB or raft-wal file at `path`, next to it, in it or in a subdirectory. */
export async function findGoFileNear(
  path: string,
  scope: SearchScope,
): Promise<string | undefined> {
  const parent = dirname(resolve(path));
  const isShared = (((await stat(parent).catch(() => null))?.mode ?? 0) & STICKY) !== 0;
  const [file] = (await isBoltFile(path))
    ? [path]
    : [
        ...(await findGoFiles(path, SEARCH_DEPTH, scope)),
        // Where Consul and Nomad keep raft-wal.
        ...(await findGoFiles(join(path, 'raft', 'wal'), 0, scope)),
        ...(isShared ? [] : await findGoFiles(parent, 0, scope)),
      ];
  return file;
}

/**
 * Throws `ERR_STORE_FORMAT` if {@link findGoFileNear} finds a file. A node that ignored it would
 * start without its log and vote.
 */
export async function assertNoGoStoreFiles(path: string, scope: SearchScope): Promise<void> {
  const file = await findGoFileNear(path, scope);
  if (file === undefined) return;
  const kind = /\.wal$|wal-meta\.db$/.test(file) ? 'raft-wal' : 'BoltDB';
  throw new RaftError(
    'ERR_STORE_FORMAT',
    `${file} is a ${kind} file that may hold a Go server's Raft log and vote. quorate ` +
      `cannot use it directly: stop that server, convert its data directory with "${QUORATE} import ` +
      'FROM TO", and start on TO (docs/migration/mixed-clusters.md#import-a-go-servers-data). ' +
      'If the file is unrelated to Raft, use a separate data directory for this server',
  );
}
