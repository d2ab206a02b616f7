import { FLOOR, reserveOf } from '../../../internal/files/disk-space.ts';
import type { LogSpace } from '../../../raft/ports/space.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { SimDisk } from './disk.ts';
import type { DiskCapacity } from './disk-capacity.ts';

/** A copy takes as long as this many syncs. */
const COPY_SYNCS = 8;
const FAILURE_PROBABILITY = 0.1;
const RETRY_MS = 300;

/** Replaces a model store's file with a compact copy, as the LMDB store does. */
export class ModelShrinker {
  readonly #disk: SimDisk;
  readonly #capacity: DiskCapacity;
  readonly #process: SimProcess;
  #running: Promise<void> | null = null;
  #retryAtMs = 0;

  constructor(disk: SimDisk, capacity: DiskCapacity, process: SimProcess) {
    this.#disk = disk;
    this.#capacity = capacity;
    this.#process = process;
  }

  offer(): Pick<LogSpace, 'shrink' | 'shrinkBlocker'> {
    const shrink = (): Promise<void> => {
      this.#running ??= this.#shrink().finally(() => {
        this.#running = null;
      });
      return this.#running;
    };
    if (this.#running !== null) return { shrink };
    if (!this.#isWorthwhile) return {};
    const shrinkBlocker = this.#blocker;
    return shrinkBlocker === null ? { shrink } : { shrinkBlocker };
  }

  get #isWorthwhile(): boolean {
    return this.#capacity.space.reusableBytes >= FLOOR.command * reserveOf(this.#capacity);
  }

  get #blocker(): string | null {
    const { canShrink, freeBytes, logBytes } = this.#capacity;
    if (!canShrink) return 'Windows cannot replace an open file';
    if (this.#process.monotonicMs() < this.#retryAtMs) return 'the last copy failed';
    const fits = freeBytes - logBytes >= FLOOR.vote * reserveOf(this.#capacity);
    return fits ? null : 'a copy of its entries does not fit';
  }

  async #shrink(): Promise<void> {
    if (!this.#isWorthwhile) return;
    const blocker = this.#blocker;
    if (blocker !== null) throw new Error(blocker);
    const disk = this.#disk;
    const resumeWrites = disk.pauseWrites();
    this.#capacity.beginCopy();
    for (let step = 0; step < COPY_SYNCS; step += 1) await this.#process.sleep(disk.nextSyncMs());
    const hasFailed = disk.random.next() < FAILURE_PROBABILITY;
    this.#capacity.endCopy(!hasFailed);
    resumeWrites();
    if (!hasFailed) return;
    this.#retryAtMs = this.#process.monotonicMs() + RETRY_MS;
    throw new Error('EIO: i/o error, write');
  }
}
