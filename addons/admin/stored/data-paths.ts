import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { assertNoGoStoreFiles } from '../../../internal/files/go-stores.ts';
import { codeOf } from '../../../raft/internal.ts';
import {
  COPY_DIRECTORY,
  checkStoreVersion,
  DATA_FILE,
  hasSegments,
  LOG_DIRECTORY,
  WATERMARK_FILE,
} from '../../../store/internal.ts';
import { RUNBOOKS } from '../runbooks.ts';
import { describeBrokenLink } from './links.ts';

/** The directory in which a file snapshot store keeps its snapshots, here and in Go. */
export const SNAPSHOTS = 'snapshots';
/** Found at the root of a mounted file system, and readable only by root. */
export const LOST_AND_FOUND = 'lost+found';

/** The CLI cannot use the path: it is not a data directory, or a node has it open. */
export class NotADataDirectory extends Error {}

/** The error for a directory with the data of more than one node. */
export function multipleNodesError(directory: string, found: readonly string[]): NotADataDirectory {
  const text = `expected the data directory of one node, got ${directory} with ${found.join(', ')}`;
  return new NotADataDirectory(text);
}

/** The remedy for a node whose snapshots are not in its data directory. */
export const LINK_SNAPSHOTS = `make "${SNAPSHOTS}" in the data directory a symbolic link to them (${RUNBOOKS.separateDisks})`;

/** Throws if the snapshots of the node in `directory` are on a disk that is not mounted. */
export async function assertSnapshotsReachable(directory: string): Promise<void> {
  const broken = await describeBrokenLink(join(directory, SNAPSHOTS));
  if (broken === null) return;
  throw new NotADataDirectory(
    `${broken}: mount that disk. If the disk was replaced, create that directory`,
  );
}

/** The locations of a node's data. */
export interface DataPaths {
  /** The store data files: none, one, or two if the log and stable stores are separate. */
  readonly stores: readonly string[];
  /** The directory of its snapshots; `null` when there is none. */
  readonly snapshots: string | null;
  /** Errors from unreadable subdirectories, which may contain the missing files. */
  readonly unreadable: readonly unknown[];
}

/** True if `path` exists and is of the given kind. Throws on other errors, such as `EACCES`. */
async function existsAs(path: string, kind: 'file' | 'directory'): Promise<boolean> {
  try {
    const found = await stat(path);
    return kind === 'file' ? found.isFile() : found.isDirectory();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(codeOf(error))) return false;
    throw error;
  }
}

/** Finds `name` in a directory, or else in its subdirectories, whose errors go to `unreadable`. */
async function find(
  directory: string,
  name: string,
  kind: 'file' | 'directory',
  unreadable: unknown[],
): Promise<string[]> {
  const inside = join(directory, name);
  if (await existsAs(inside, kind)) return [inside];
  const found: string[] = [];
  for (const below of await readdir(directory)) {
    if (below === LOST_AND_FOUND || below === COPY_DIRECTORY) continue;
    const path = join(directory, below, name);
    try {
      if (await existsAs(path, kind)) found.push(path);
    } catch (error) {
      unreadable.push(error);
    }
  }
  return found;
}

/**
 * Finds store data files in or below a directory, including missing ones that other store files
 * imply.
 */
export async function findStores(directory: string, unreadable: unknown[]): Promise<string[]> {
  if (!(await existsAs(directory, 'directory'))) return [];
  const stores = await find(directory, DATA_FILE, 'file', unreadable);
  if (stores.length > 0) return stores;
  for (const log of await find(directory, LOG_DIRECTORY, 'directory', unreadable)) {
    if (await hasSegments(dirname(log))) stores.push(join(dirname(log), DATA_FILE));
  }
  if (stores.length > 0) return stores;
  const marks = await find(directory, WATERMARK_FILE, 'file', unreadable);
  return marks.map((mark) => join(dirname(mark), DATA_FILE));
}

/** Throws for a Go server's directory. Like startup, it opens few files if a store exists. */
export async function assertNotGoDirectory(directory: string): Promise<void> {
  const hasStore = (await findStores(directory, [])).length > 0;
  await assertNoGoStoreFiles(directory, hasStore ? 'usual-names' : 'any-name');
}

/**
 * Locates one node's stores and snapshots, in its data directory or one level below. Also accepts
 * the store or snapshot directory itself, and finds the other next to it.
 *
 * @throws NotADataDirectory if there is no data, or data from several nodes; `ERR_STORE_VERSION`
 *   for a store from a newer release
 */
export async function findDataPaths(directory: string): Promise<DataPaths> {
  if (!(await existsAs(directory, 'directory'))) {
    throw new NotADataDirectory(`expected a directory, got ${directory}`);
  }
  const path = resolve(directory);
  const isSnapshots = basename(path) === SNAPSHOTS;
  const dataDirectory = isSnapshots ? dirname(path) : path;
  const unreadable: unknown[] = [];
  let stores = await findStores(dataDirectory, unreadable);
  for (const file of stores) await checkStoreVersion(dirname(file));
  let snapshots = isSnapshots ? [path] : await find(path, SNAPSHOTS, 'directory', unreadable);
  // With several stores, the snapshots cannot be attributed to any of them.
  if (isSnapshots && stores.length > 1) stores = [];
  const isStore = stores[0] === join(path, DATA_FILE);
  if (isStore && snapshots.length === 0) {
    const beside = join(dirname(path), SNAPSHOTS);
    if (await existsAs(beside, 'directory')) snapshots = [beside];
  }
  if (snapshots.length === 0) {
    for (const one of isStore ? [path, dirname(path)] : [path]) {
      await assertSnapshotsReachable(one).catch((error: unknown) => unreadable.push(error));
    }
  }
  if (stores.length > 2) throw multipleNodesError(directory, stores);
  if (snapshots.length > 1) throw multipleNodesError(directory, snapshots);
  if (stores.length === 0 && snapshots.length === 0) {
    if (unreadable.length > 0) throw unreadable[0];
    const text = `found neither ${DATA_FILE} nor ${SNAPSHOTS} in ${directory} or below it`;
    throw new NotADataDirectory(`${text}: pass the data directory of a node`);
  }
  return { stores, snapshots: snapshots[0] ?? null, unreadable };
}

/** Returns a fingerprint that changes whenever the node writes to a file or takes a snapshot. */
export async function mtimeFingerprint({ stores, snapshots }: DataPaths): Promise<string> {
  const paths = snapshots === null ? [] : [snapshots];
  for (const file of stores) {
    const log = join(dirname(file), LOG_DIRECTORY);
    paths.push(file, ...(await readdir(log).catch(() => [])).map((name) => join(log, name)));
  }
  const found = await Promise.all(paths.map((path) => stat(path).catch(() => null)));
  return found.map((one) => one?.mtimeMs).join();
}

/** True for `host:port`. A directory with such a name is given as `./host:port`. */
export function isAddress(argument: string): boolean {
  return /^[^/\\]*:\d+$/.test(argument);
}

/** Throws for an address with a scheme, which would be mistaken for a directory. */
export function assertNotURL(target: string): void {
  const scheme = /^\s*([a-z][a-z\d+.-]+:\/\/)/i.exec(target)?.[1];
  if (scheme === undefined) return;
  throw new NotADataDirectory(`expected HOST:PORT or a directory, got a URL: remove ${scheme}`);
}

/** Throws for what looks like a URL, bare host or port, which would be taken for a directory. */
export function assertNotBareHost(target: string): void {
  assertNotURL(target);
  if (!/^(localhost|\d+|[\w-]+(\.[\w-]+)+)$/.test(target) || existsSync(target)) return;
  const text = `expected HOST:PORT, got ${target}; for a directory, write ./${target}`;
  throw new NotADataDirectory(text);
}
