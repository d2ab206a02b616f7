import { type BigIntStats, type Stats, statSync } from 'node:fs';
import { RaftError } from '../raft-error.ts';

/** How long {@link WatchedFile.check} trusts its last look. */
export const LOOK_INTERVAL_MS = 1000;

/** What is at a path, if anything. */
type Found = Stats | BigIntStats | undefined;

function isSame(one: Found, other: Found): boolean {
  return one?.ino === other?.ino && one?.dev === other?.dev;
}

/**
 * Notices when an open file is no longer at its path. The system goes on writing to such a file,
 * and the next start does not find what was written.
 */
export class WatchedFile {
  readonly path: string;
  /** Bigints are slower, so they serve only for inode numbers as large as those of Windows. */
  readonly #options = { bigint: false, throwIfNoEntry: false };
  /** `null` on file systems on which a file has not the same inode number each time. */
  readonly #opened: Found | null;
  #nextLookMs = 0;

  /** Call it as soon as the file is open: from then on, no other file gets its inode number. */
  constructor(path: string) {
    this.path = path;
    this.#options.bigint = !Number.isSafeInteger(this.#look()?.ino);
    const opened = this.#look();
    this.#opened = isSame(opened, this.#look()) ? opened : null;
  }

  /** True if the file, or a directory above it, was deleted, moved or replaced. Looks each time. */
  isGone(): boolean {
    const nowMs = performance.now();
    const found = this.#look();
    const isGone = found === undefined || (this.#opened !== null && !isSame(found, this.#opened));
    this.#nextLookMs = isGone ? 0 : nowMs + LOOK_INTERVAL_MS;
    return isGone;
  }

  /** True if no look of the last second has found the file. */
  isDue(): boolean {
    return performance.now() >= this.#nextLookMs;
  }

  /**
   * Throws `ERR_STORE_WRITE` if the file is gone. Call it after a write, before that is
   * acknowledged. It looks only if that is due, so it needs no timer.
   */
  check(): void {
    if (this.isDue()) this.checkNow();
  }

  /** The same, however new the last look is. */
  checkNow(): void {
    if (!this.isGone()) return;
    const text = `${this.path} was deleted, moved or replaced while it was open`;
    throw new RaftError('ERR_STORE_WRITE', `${text}, so what is written to it would be lost`);
  }

  #look(): Found {
    return statSync(this.path, this.#options);
  }
}
