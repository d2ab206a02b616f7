import { type DiskSpace, FLOOR, reserveOf } from '../../../internal/files/disk-space.ts';
import { measureDisk } from '../../../internal/files/measure-disk.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { resolvesWithin } from '../../../internal/time/wait.ts';
import { asError } from '../../../raft/errors.ts';
import type { LogSpace } from '../../../raft/ports/space.ts';
import type { LMDBEnvironment } from '../lmdb-environment.ts';
import { type PageBytes, pageBytesOf } from '../store-databases.ts';
import { findBlocker } from './blockers.ts';
import { replaceByCopy, type Write } from './compact-copy.ts';
import { isAttemptDue, readUnshrunkStarts, writeUnshrunkStarts } from './start-backoff.ts';

/** A write or a start waits this long for a copy, which is half of what counts as a stalled disk. */
const MAX_PAUSE_MS = 5000;
/** The delay after a failed copy, which doubles with each further failure. */
const FIRST_RETRY_MS = 60_000;
const MAX_RETRY_MS = 3_600_000;
/** A start shrinks a file if this much is unused, and at most a quarter of it is used. */
const WASTED_BYTES = 64 * 2 ** 20;

/** The stores of a process take turns, because a copy holds a pool thread and may fill the disk. */
let lastTurn: Promise<unknown> = Promise.resolve();

/** Fewer free pages do no harm, because they count toward the reserve. */
function isWorthShrinking({ unusedBytes }: PageBytes, disk: DiskSpace): boolean {
  return unusedBytes >= FLOOR.command * reserveOf(disk);
}

/** Decides when a store's data file may shrink, and for how long that may delay its writes. */
export class Shrinker {
  readonly #environment: LMDBEnvironment;
  readonly #write: Write;
  /** The turn in progress. It never rejects. */
  #turn: Promise<void> | null = null;
  #failure: { message: string; delayMs: number; retryAtMs: number } | null = null;
  #isClosed = false;

  constructor(environment: LMDBEnvironment, write: Write) {
    this.#environment = environment;
    this.#write = write;
  }

  /** Resolves once the environment may be closed. Closing it during a copy crashes the process. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#turn;
  }

  /**
   * Shrinks a large file that is mostly unused. Never rejects: after a failure the store is as it
   * was, or its next write reports the cause.
   */
  async shrinkAtStart(): Promise<void> {
    const { path } = this.#environment;
    const { usedBytes, unusedBytes } = this.#pages;
    const unshrunkStarts = await readUnshrunkStarts(path);
    if (unusedBytes >= Math.max(WASTED_BYTES, 3 * usedBytes)) {
      const disk = await measureDisk(path);
      if (disk === null || (await findBlocker(path, usedBytes, disk)) !== null) return;
      const hasShrunk = isAttemptDue(unshrunkStarts) && (await this.#shrinksInTime());
      if (!hasShrunk) return writeUnshrunkStarts(path, unshrunkStarts + 1);
    }
    if (unshrunkStarts > 0) await writeUnshrunkStarts(path, 0);
  }

  /** Returns the store's offer to shrink, or the reason why its free pages must stay. */
  async offer(
    pages: PageBytes,
    disk: DiskSpace,
  ): Promise<Pick<LogSpace, 'shrink' | 'shrinkBlocker'>> {
    const shrink = (maxPauseMs: number) => this.#takeTurn(() => this.#shrinkIfDue(maxPauseMs));
    // The space that a copy takes will return, and the caller can wait for that.
    if (this.#turn !== null) return { shrink };
    if (!isWorthShrinking(pages, disk)) return {};
    const shrinkBlocker = await this.#findBlocker(pages, disk);
    return shrinkBlocker === null ? { shrink } : { shrinkBlocker };
  }

  get #pages(): PageBytes {
    return pageBytesOf(this.#environment.databases);
  }

  async #findBlocker({ usedBytes }: PageBytes, disk: DiskSpace): Promise<string | null> {
    const failure = this.#failure;
    if (failure !== null && systemClock.monotonicMs() < failure.retryAtMs)
      return `the last copy failed: ${failure.message}`;
    return findBlocker(this.#environment.path, usedBytes, disk);
  }

  #takeTurn(work: () => Promise<void>): Promise<void> {
    const done = lastTurn.then(async () => {
      if (this.#isClosed) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#turn = promise;
      try {
        await work();
      } finally {
        this.#turn = null;
        resolve();
      }
    });
    lastTurn = done.catch(() => {});
    return done;
  }

  /** Once the start has stopped waiting, no copy begins, and none delays a write. */
  async #shrinksInTime(): Promise<boolean> {
    const endMs = systemClock.monotonicMs() + MAX_PAUSE_MS;
    const shrunk = this.#takeTurn(async () => {
      const disk = await measureDisk(this.#environment.path);
      await this.#assertUnblocked(disk);
      const leftMs = endMs - systemClock.monotonicMs();
      if (leftMs > 0) await replaceByCopy(this.#environment, this.#write, leftMs);
    });
    return resolvesWithin(systemClock, MAX_PAUSE_MS, shrunk).catch(() => false);
  }

  /** The offer may be old by now, so this measures again. */
  async #shrinkIfDue(maxPauseMs: number): Promise<void> {
    const disk = await measureDisk(this.#environment.path);
    if (disk !== null && !isWorthShrinking(this.#pages, disk)) return;
    await this.#assertUnblocked(disk);
    try {
      await replaceByCopy(this.#environment, this.#write, Math.min(maxPauseMs, MAX_PAUSE_MS));
      this.#failure = null;
    } catch (thrown) {
      const last = this.#failure;
      const delayMs = last === null ? FIRST_RETRY_MS : Math.min(2 * last.delayMs, MAX_RETRY_MS);
      const retryAtMs = systemClock.monotonicMs() + delayMs;
      this.#failure = { message: asError(thrown).message, delayMs, retryAtMs };
      throw thrown;
    }
  }

  async #assertUnblocked(disk: DiskSpace | null): Promise<void> {
    const blocker =
      disk === null ? 'the disk cannot be measured' : await this.#findBlocker(this.#pages, disk);
    if (blocker !== null) throw new Error(blocker);
  }
}
