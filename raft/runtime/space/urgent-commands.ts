import type { Proposal } from '../../core/shared/input.ts';
import { LogType } from '../../ports/log.ts';

/** Urgent commands may exceed the room by this share of the reserve. A follower allows for that. */
export const URGENT_SHARE = 1 / 8;

/** A proposal in a leader's queue. Later ones have a higher `sequence`. */
export type Queued = Proposal & { readonly sequence: number };

/**
 * Lets an urgent command exceed the room instead of waiting for a snapshot. The commands ahead of it
 * go too, because a caller relies on their order.
 */
export class UrgentCommands {
  /** See `NodeAccess.setUrgent`. */
  isUrgent: ((command: Uint8Array) => boolean) | null = null;
  /** The bytes that were let through since there last was room. */
  #usedBytes = 0;
  /** The newest proposal that was looked at, and the newest urgent one. */
  #seen = -1;
  #urgent = -1;

  /** Call this when there is room again. */
  reset(): void {
    this.#usedBytes = 0;
  }

  /** Returns true, and counts the bytes, if the first command of the queue need not wait. */
  take(first: Queued, newestFirst: Iterable<Queued>, sizeBytes: number, reserveBytes: number) {
    const { isUrgent } = this;
    if (isUrgent === null) return false;
    const seen = this.#seen;
    for (const { sequence, type, data } of newestFirst) {
      if (sequence <= seen || sequence < this.#urgent) break;
      this.#seen = Math.max(this.#seen, sequence);
      if (type === LogType.LogCommand && data !== null && isUrgent(data)) this.#urgent = sequence;
    }
    if (first.sequence > this.#urgent) return false;
    if (this.#usedBytes + sizeBytes > URGENT_SHARE * reserveBytes) return false;
    this.#usedBytes += sizeBytes;
    return true;
  }
}
