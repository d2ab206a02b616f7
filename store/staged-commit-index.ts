import { readIndex } from '../internal/readers.ts';
import type { Log } from '../raft/ports/log.ts';

/**
 * The commit index that is stored with the next entries. It is never above the last of them, and it
 * is forgotten with its entry: new entries may get that index, and they are not committed.
 */
export class StagedCommitIndex {
  #index: number;

  /** @param index what was stored with the last entry */
  constructor(index = 0) {
    this.#index = index;
  }

  /** Entries up to `index` are committed. */
  stage(index: number): void {
    readIndex('commit index', index);
    this.#index = index;
  }

  /** The index to store with `logs`. */
  takeFor(logs: readonly Log[]): number {
    this.#index = Math.min(this.#index, logs.at(-1)?.index ?? this.#index);
    return this.#index;
  }

  /** Entries `min` to `max` are deleted. */
  forget(min: number, max = Number.MAX_SAFE_INTEGER): void {
    if (min <= this.#index && this.#index <= max) this.#index = 0;
  }
}
