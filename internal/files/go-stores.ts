/** Recognizes the files of raft-boltdb and raft-wal, so that nobody takes them for no data. */

import { open, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { QUORATE } from '../log/advice.ts';
import { RaftError } from '../raft-error.ts';
import { isError } from '../shapes.ts';

/** The first field after the header of the first page of a BoltDB file. */
export const BOLT_MAGIC = 0xed0cdaed;
const MAGIC_OFFSET = 16;
const WAL_SEGMENT = /^\d{20}-[0-9a-f]{16}\.wal$/;
/** Files of LMDB and SQLite. Closing a file drops the locks that this process has on it. */
const LOCKED_BY_OTHERS = /\.mdb$|-(lock|shm|wal|journal)$/;
/** In the mode of a directory that all users share, such as the one for temporary files. */
const STICKY = 0o1000;

/** True for a file of raft-wal's log; its list of files is a BoltDB file. */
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
    // BoltDB lets only the owner read its file, and Go's service may have had another user.
    const isDenied = isError(error) && 'code' in error && error.code === 'EACCES';
    return isDenied && /(raft|logs?|stable|wal-meta)[^/\\]*\.(db|dat|bolt)$/.test(path);
  }
}

/** The files of BoltDB and raft-wal in a directory, and up to `depth` levels below it. */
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

/**
 * Throws `ERR_STORE_FORMAT` if `path` is a file of BoltDB, or a directory with files of BoltDB or
 * raft-wal in it, up to `depth` levels below it, or beside it. A node that ignored them would
 * start without its log and its vote.
 */
export async function refuseGoFiles(path: string, depth: number): Promise<void> {
  const parent = dirname(resolve(path));
  const isShared = (((await stat(parent).catch(() => null))?.mode ?? 0) & STICKY) !== 0;
  const [file] = (await isBoltFile(path))
    ? [path]
    : [
        ...(await findGoFiles(path, depth)),
        // Where Consul and Nomad keep raft-wal.
        ...(await findGoFiles(join(path, 'raft', 'wal'), 0)),
        ...(isShared ? [] : await findGoFiles(parent, 0)),
      ];
  if (file === undefined) return;
  const kind = /\.wal$|wal-meta\.db$/.test(file) ? 'raft-wal' : 'BoltDB';
  throw new RaftError(
    'ERR_STORE_FORMAT',
    `${file} is a file of ${kind}, in which a Go server keeps its log and its vote, and quorate ` +
      `cannot run on it: stop that server, convert its data directory with "${QUORATE} import ` +
      'FROM TO", and start on TO (docs/mixed-clusters.md). If the file belongs to no Raft server, ' +
      'give this server a directory of its own',
  );
}
