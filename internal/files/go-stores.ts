/** Detects raft-boltdb and raft-wal files, so that a Go data directory is not treated as empty. */

import { open, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { RaftError } from '../raft-error.ts';
import { QUORATE } from '../text.ts';
import { isError } from '../type-guards.ts';

/** BoltDB's magic number, which follows the first page's header. */
export const BOLT_MAGIC = 0xed0cdaed;
const MAGIC_OFFSET = 16;
const WAL_SEGMENT = /^\d{20}-[0-9a-f]{16}\.wal$/;
/** LMDB and SQLite files. Never open these: closing one releases this process's locks on it. */
const LOCKED_BY_OTHERS = /\.mdb$|-(lock|shm|wal|journal)$/;
/** The sticky bit, which marks shared directories such as /tmp. */
const STICKY = 0o1000;

/** True for a raft-wal segment file name. raft-wal keeps its segment list in a BoltDB file. */
export function isWALSegment(name: string): boolean {
  return WAL_SEGMENT.test(name);
}

async function isBoltFile(path: string): Promise<boolean> {
  try {
    if (!(await stat(path)).isFile()) return false;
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
export async function findGoFiles(directory: string, depth: number): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
  const names = new Set(entries.map(({ name }) => name));
  const found: string[] = [];
  for (const entry of entries) {
    const { name } = entry;
    const path = join(directory, name);
    if (depth > 0 && !entry.isFile()) found.push(...(await findGoFiles(path, depth - 1)));
    if (entry.isDirectory() || LOCKED_BY_OTHERS.test(name)) continue;
    if (names.has(`${name}-shm`) || names.has(`${name}-journal`)) continue;
    if (isWALSegment(name) || (await isBoltFile(path))) found.push(path);
  }
  return found.sort();
}

/** How many levels of subdirectories are searched. */
const SEARCH_DEPTH = 1;

/** Finds a BoltDB or raft-wal file at `path`, next to it, in it or in a subdirectory. */
export async function findGoFileNear(path: string): Promise<string | undefined> {
  const parent = dirname(resolve(path));
  const isShared = (((await stat(parent).catch(() => null))?.mode ?? 0) & STICKY) !== 0;
  const [file] = (await isBoltFile(path))
    ? [path]
    : [
        ...(await findGoFiles(path, SEARCH_DEPTH)),
        // Where Consul and Nomad keep raft-wal.
        ...(await findGoFiles(join(path, 'raft', 'wal'), 0)),
        ...(isShared ? [] : await findGoFiles(parent, 0)),
      ];
  return file;
}

/**
 * Throws `ERR_STORE_FORMAT` if {@link findGoFileNear} finds a file. A node that ignored it would
 * start without its log and vote.
 */
export async function assertNoGoStoreFiles(path: string): Promise<void> {
  const file = await findGoFileNear(path);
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
