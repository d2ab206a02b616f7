/** Loads lmdb-js and opens a file with it, correcting the behavior that is unsafe for a store. */
import { promisify } from 'node:util';
import type { Key, RootDatabase, RootDatabaseOptionsWithPath } from 'lmdb';
import { FILE_MODE } from '../../internal/files/modes.ts';
import { WRITES_THROUGH } from '../../internal/files/node-file-system.ts';
import { nativeLoadError } from '../../internal/files/platform.ts';
import { loadSystemCalls } from '../../internal/files/system-calls.ts';

/** Initial memory map size. This is not a limit: LMDB grows the map as needed. */
const RESERVED_MAP_BYTES = 2 ** 30;

/**
 * Turns off two lmdb-js defaults. `overlappingSync` would make a commit visible before it is
 * durable, and `eventTurnBatching` would cause an unhandled rejection when a commit fails.
 */
const SETTINGS = {
  overlappingSync: false,
  eventTurnBatching: false,
  mapSize: RESERVED_MAP_BYTES,
  permissionsMode: FILE_MODE,
  encoding: 'binary',
} as const;

/**
 * Replaces `batch` by one that is durable on every platform and never hangs, and makes `close` wait
 * for it. Every write must go through this `batch`, one at a time. On Windows, LMDB writes both the
 * data and the meta page through and never flushes. The extra flush makes an acknowledged commit
 * durable, but lmdb-js cannot flush between the two writes.
 */
function guardCommits<V, K extends Key>(root: RootDatabase<V, K>): void {
  const batch = root.batch.bind(root);
  const close = root.close.bind(root);
  // lmdb-js does not declare `sync`.
  const sync = promisify(Reflect.get(root, 'sync')).bind(root);
  let lastCommit: Promise<boolean> = Promise.resolve(true);

  async function commit(queue: () => void): Promise<boolean> {
    // This rejects after a failure. Once a meta page could not be written, lmdb-js would never
    // settle another write, nor close.
    await lastCommit;
    await batch(queue);
    // LMDB only writes the meta page through, which can leave it in the drive's cache.
    if (!WRITES_THROUGH) await sync();
    return true;
  }

  root.batch = (queue) => {
    lastCommit = commit(queue);
    return lastCommit;
  };
  root.close = () => {
    root.batch = () => Promise.reject(new Error('the database is closed'));
    return Promise.allSettled([lastCommit]).then(() => close());
  };
}

/** lmdb-js's native environment, which it does not declare. */
interface Environment {
  startWriting(address: number, report: (status: number) => void): void;
}

/** The status with which the writer asks for `transaction()` callbacks. It is also ENOENT. */
const RUN_CALLBACKS = 2;
/** The status with which the writer reports progress, and lmdb-js settles what has finished. */
const SETTLE_WRITES = 1;

/**
 * The writer reports its own statuses and error numbers through one argument, so lmdb-js would never
 * settle a commit that fails with ENOENT. The stores do not use `transaction()`.
 */
function settleEveryFailure(env: Environment): void {
  const start = env.startWriting.bind(env);
  const value: Environment['startWriting'] = (address, report) =>
    start(address, (status) => report(status === RUN_CALLBACKS ? SETTLE_WRITES : status));
  Object.defineProperty(env, 'startWriting', { value });
}

/** Loads lmdb on first use, so that no import of this package loads native code. */
export async function openRoot<V, K extends Key>(
  options: RootDatabaseOptionsWithPath,
): Promise<RootDatabase<V, K>> {
  const { open } = await import('lmdb').catch((thrown: unknown) => {
    throw nativeLoadError('lmdb', thrown);
  });
  const { withCloseOnExec } = await loadSystemCalls();
  // LMDB leaves that flag to its caller, and lmdb-js neither sets it nor exposes the descriptor.
  const root = withCloseOnExec(() => open<V, K>({ ...SETTINGS, ...options }));
  settleEveryFailure(Reflect.get(root, 'env'));
  guardCommits(root);
  return root;
}
