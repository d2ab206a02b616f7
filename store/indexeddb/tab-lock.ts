import { RaftError } from '../../internal/raft-error.ts';

/** After a reload, the browser may need a moment to end the old page and its workers. */
const LOCK_TIMEOUT_MS = 3000;

/** Resolves with the function that releases the lock. Rejects when it is not free in time. */
function hold(locks: LockManager, name: string, signal: AbortSignal): Promise<() => void> {
  return new Promise((resolve, reject) => {
    const whileHeld = (): Promise<void> => new Promise((release) => resolve(release));
    locks.request(name, { signal }, whileHeld).catch(reject);
  });
}

/**
 * Locks the store `name` for this tab or worker, and resolves with the function that releases it.
 * Rejects with `ERR_STORE_LOCKED` while another one holds it.
 *
 * The browser releases the lock of a tab that ends. It does not keep a page that holds one for the
 * "back" button, so no such page can hold up the next one.
 *
 * Browsers have no locks in pages that came over plain HTTP from another machine. There, only the
 * owner number in the database protects the store.
 *
 * @param owner describes this tab to others that try to open the store
 */
export async function lockStore(name: string, owner: string): Promise<() => void> {
  const { locks } = navigator;
  if (locks === undefined) return () => {};
  const lock = `quorate ${name}`;
  const described = `${lock}, open in `;
  const signal = AbortSignal.timeout(LOCK_TIMEOUT_MS);
  let release: () => void;
  try {
    release = await hold(locks, lock, signal);
  } catch (thrown) {
    if (!signal.aborted) throw thrown;
    const { held = [] } = await locks.query();
    const holder = held.find((found) => found.name?.startsWith(described))?.name;
    throw new RaftError(
      'ERR_STORE_LOCKED',
      'another tab or worker has it open, and a store belongs to one at a time' +
        (holder === undefined ? '' : `: ${holder.slice(described.length)}`),
    );
  }
  // The name of a second lock tells others who holds the first one.
  const forget = await hold(locks, described + owner, signal).catch(() => () => {});
  return () => {
    forget();
    release();
  };
}
