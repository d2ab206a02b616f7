import { RaftError } from '../../internal/raft-error.ts';

/** After a reload, the browser may take a moment to unload the old document and its Web Workers. */
const LOCK_TIMEOUT_MS = 3000;

/** Acquires a Web Lock and returns its release function. Rejects if `signal` aborts first. */
function acquireLock(locks: LockManager, name: string, signal: AbortSignal): Promise<() => void> {
  return new Promise((resolve, reject) => {
    const whileHeld = (): Promise<void> => new Promise((release) => resolve(release));
    locks.request(name, { signal }, whileHeld).catch(reject);
  });
}

/**
 * Locks the store `name` for this tab or Web Worker and returns the release function. Rejects with
 * `ERR_STORE_LOCKED` if the lock is held elsewhere.
 *
 * The browser releases the lock when the tab closes. A document that holds a lock is excluded from
 * the back/forward cache, so it cannot block the next page that the tab loads.
 *
 * Web Locks are unavailable in insecure contexts (plain HTTP from a remote host). In that case only
 * the owner ID in the database protects the store.
 *
 * @param owner describes this tab to others that try to open the store
 */
export async function lockStore(name: string, owner: string): Promise<() => void> {
  const { locks } = navigator;
  if (locks === undefined) return () => {};
  const lock = `quorate ${name}`;
  const holderPrefix = `${lock}, open in `;
  const signal = AbortSignal.timeout(LOCK_TIMEOUT_MS);
  let release: () => void;
  try {
    release = await acquireLock(locks, lock, signal);
  } catch (thrown) {
    if (!signal.aborted) throw thrown;
    const { held = [] } = await locks.query();
    const holder = held.find((found) => found.name?.startsWith(holderPrefix))?.name;
    throw new RaftError(
      'ERR_STORE_LOCKED',
      'another tab or Web Worker has it open; close it there first' +
        (holder === undefined ? '' : `: ${holder.slice(holderPrefix.length)}`),
    );
  }
  // The name of a second lock tells others who holds the first one.
  const releaseHolderLock = await acquireLock(locks, holderPrefix + owner, signal).catch(
    () => () => {},
  );
  return () => {
    releaseHolderLock();
    release();
  };
}
