import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { findGoFiles, isWALSegment } from '../../../internal/files/go-stores.ts';
import { loadSystemCalls } from '../../../internal/files/system-calls.ts';
import { asError } from '../../../raft/internal.ts';
import { parseSnapshotName } from '../../../snapshot/internal.ts';
import { multipleNodesError, NotADataDirectory, SNAPSHOTS } from '../../admin/stored/data-paths.ts';
import { BoltFile } from './bolt-file.ts';
import { asRaftBoltDB } from './raft-boltdb.ts';
import { asRaftWAL } from './raft-wal.ts';
import { CorruptSourceError, type GoStore, SourceFile } from './source-file.ts';

/** How many levels below a data directory are searched. Nomad has its log in server/raft/wal/. */
export const GO_DEPTH = 3;

/** Receives a progress message. */
export type Report = (line: string) => void;

function inUse(path: string): NotADataDirectory {
  return new NotADataDirectory(`a server has ${path} open: stop it first`);
}

/** Creates the error for snapshots that are stored elsewhere or in another format, not corrupt. */
export function snapshotsNotFound(problem: string, advice = ''): NotADataDirectory {
  return new NotADataDirectory(
    `${problem}: pass the directory that contains both the log and the ` +
      'snapshots. If the service has its own snapshot store, as Vault has, replace the server ' +
      `instead (docs/migration/mixed-clusters.md#replace-a-server)${advice}`,
  );
}

/** Opens a BoltDB file with a shared lock. BoltDB holds an exclusive one while it is open. */
async function openLocked(path: string, report: Report): Promise<SourceFile> {
  const { tryLock } = await loadSystemCalls();
  const file = new SourceFile(path);
  try {
    if (tryLock(file.descriptor, 'shared')) return file;
  } catch (error) {
    report(`warning: ${path}: ${asError(error).message}. Make sure that the server is stopped`);
    return file;
  }
  file.close();
  throw inUse(path);
}

function hasEntries(store: GoStore): boolean {
  for (const _ of store.entries()) return true;
  return false;
}

/** The directories called `snapshots` in a directory, and up to `depth` levels below it. */
async function findSnapshotStores(directory: string, depth: number): Promise<string[]> {
  const found: string[] = [];
  for (const entry of await readdir(directory, { withFileTypes: true }).catch(() => [])) {
    if (entry.isFile()) continue;
    const path = join(directory, entry.name);
    if (entry.name === SNAPSHOTS) found.push(path);
    if (depth > 0) found.push(...(await findSnapshotStores(path, depth - 1)));
  }
  return found.sort();
}

/** A Go server's data directory. Its locks prevent a server from starting until it is closed. */
export class GoDirectory {
  readonly #path: string;
  readonly #files: SourceFile[] = [];

  constructor(path: string) {
    this.#path = path;
  }

  /** Finds and locks the stores. Log and stable store may be the same. */
  async openStores(report: Report): Promise<{ logs: GoStore | undefined; stable: GoStore }> {
    if (!(await stat(this.#path).catch(() => null))?.isDirectory()) {
      throw new NotADataDirectory(`expected a directory, got ${this.#path}`);
    }
    const paths = await findGoFiles(this.#path, GO_DEPTH, 'any-name');
    const stores: GoStore[] = [];
    for (const path of paths) {
      if (isWALSegment(basename(path))) {
        const list = join(dirname(path), 'wal-meta.db');
        if (paths.includes(list)) continue;
        throw new CorruptSourceError(`${list}: the file is missing or corrupt`);
      }
      const file = await openLocked(path, report);
      this.#files.push(file);
      const bolt = new BoltFile(file);
      const store = asRaftWAL(bolt) ?? asRaftBoltDB(bolt);
      report(`${path}: ${store?.library ?? 'not a Raft store, not imported'}`);
      if (store !== null) stores.push(store);
    }
    const logs = this.#atMostOne(stores.filter(hasEntries));
    const stable = this.#atMostOne(stores.filter(({ values }) => values.has('CurrentTerm')));
    if (stable !== undefined) return { logs, stable };
    throw new NotADataDirectory(
      `found no raft-boltdb or raft-wal store with a current term in ${this.#path} or ` +
        "below it: pass a Go server's data directory",
    );
  }

  /**
   * Finds the directory that Go's `FileSnapshotStore` creates on first start. It is required,
   * because a follower that has just installed a snapshot may have a log that only looks complete.
   */
  async snapshots(): Promise<string> {
    const found = await findSnapshotStores(this.#path, GO_DEPTH);
    const goStores: string[] = [];
    for (const path of found) {
      const names = await readdir(path);
      if (names.length === 0 || names.some((name) => parseSnapshotName(name) !== null))
        goStores.push(path);
    }
    if (goStores.length > 1) throw multipleNodesError(this.#path, goStores);
    const path = goStores[0] ?? found[0];
    if (path !== undefined) return path;
    throw snapshotsNotFound(
      `found no directory "${SNAPSHOTS}" in ${this.#path} or below it`,
      '. If the server has never had a snapshot, create that directory',
    );
  }

  /** Returns the stores' modification times, to detect a running server where locking fails. */
  async modificationTimes(): Promise<string> {
    const paths = await findGoFiles(this.#path, GO_DEPTH, 'any-name');
    // A running server may delete a file between the listing and the stat.
    const timeOf = async (path: string) => (await stat(path).catch(() => null))?.mtimeMs;
    return (await Promise.all(paths.map(timeOf))).join();
  }

  close(): void {
    for (const file of this.#files.splice(0)) file.close();
  }

  #atMostOne(stores: readonly GoStore[]): GoStore | undefined {
    const paths = stores.map(({ path }) => path);
    if (paths.length > 1) throw multipleNodesError(this.#path, paths);
    return stores[0];
  }
}
