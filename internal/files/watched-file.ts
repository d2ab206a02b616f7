import { type BigIntStats, type Stats, statSync } from 'node:fs';
import { RaftError } from '../raft-error.ts';

/**
 * How long {@link WatchedFile.check} caches a successful check. A `stat` for every write would add
 * about 5% to its cost.
 */
export const STAT_INTERVAL_MS = 1000;

/** The result of `stat`; `undefined` if the path does not exist. */
type StatResult = Stats | BigIntStats | undefined;

function isSameFile(one: StatResult, other: StatResult): boolean {
  return one?.ino === other?.ino && one?.dev === other?.dev;
}

/**
 * Detects that an open file has been deleted, moved or replaced. Writes to such a file still
 * succeed, but would be missing after a restart.
 */
export class WatchedFile {
  readonly path: string;
  /** Bigints are slower, so they are used only for very large inode numbers, as on Windows. */
  readonly #options = { bigint: false, throwIfNoEntry: false };
  /** `null` on file systems without stable inode numbers. */
  readonly #opened: StatResult | null;
  #nextStatMs = 0;

  /** Construct this right after opening the file, which prevents reuse of its inode number. */
  constructor(path: string) {
    this.path = path;
    this.#options.bigint = !Number.isSafeInteger(this.#stat()?.ino);
    const opened = this.#stat();
    this.#opened = isSameFile(opened, this.#stat()) ? opened : null;
  }

  /** True if the file or a parent directory was deleted, moved or replaced. Never cached. */
  isGone(): boolean {
    const nowMs = performance.now();
    const found = this.#stat();
    const isGone =
      found === undefined || (this.#opened !== null && !isSameFile(found, this.#opened));
    this.#nextStatMs = isGone ? 0 : nowMs + STAT_INTERVAL_MS;
    return isGone;
  }

  /** True if no check has succeeded in the last second. */
  isDue(): boolean {
    return performance.now() >= this.#nextStatMs;
  }

  /**
   * Throws `ERR_STORE_WRITE` if the file is gone. Call it between a write and its acknowledgment.
   * It calls `stat` at most once per second and needs no timer.
   */
  check(): void {
    if (this.isDue()) this.checkNow();
  }

  /** Like {@link WatchedFile.check}, but always calls `stat`. */
  checkNow(): void {
    if (!this.isGone()) return;
    const text = `${this.path} was deleted, moved or replaced while it was open`;
    throw new RaftError('ERR_STORE_WRITE', `${text}, so writes to it would be lost`);
  }

  #stat(): StatResult {
    return statSync(this.path, this.#options);
  }
}
