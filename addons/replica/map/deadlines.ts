import { MAX_TICK_MS } from '../time/cluster-clock.ts';
import { compareKeys, type MapKey } from './map-key.ts';

/** The width of an expiry slot, whose keys expire together. A tick spans at most one slot. */
const SLOT_MS = MAX_TICK_MS;

/** Returns the slot for an expiry time. */
export const slotOf = (expiresAtMs: number): number => Math.ceil(expiresAtMs / SLOT_MS);

/** Returns the slots that expire within a time span, as the range [`first`, `end`). */
export function slotsIn(fromMs: number, toMs: number): { first: number; end: number } {
  return { first: Math.floor(fromMs / SLOT_MS) + 1, end: Math.floor(toMs / SLOT_MS) + 1 };
}

/** Indexes a map's keys by expiry time, so that a tick visits only expiring keys. */
export class Deadlines {
  readonly #slots = new Map<number, Set<MapKey>>();

  get isEmpty(): boolean {
    return this.#slots.size === 0;
  }

  add(key: MapKey, expiresAtMs: number): void {
    this.#slots.getOrInsertComputed(slotOf(expiresAtMs), () => new Set()).add(key);
  }

  delete(key: MapKey, expiresAtMs: number): void {
    const slot = this.#slots.get(slotOf(expiresAtMs));
    slot?.delete(key);
    if (slot?.size === 0) this.#slots.delete(slotOf(expiresAtMs));
  }

  /**
   * Returns the keys that expire within a time span. They are sorted because insertion order
   * differs between a replica that restored a snapshot and one that applied the commands.
   */
  expiringIn(fromMs: number, toMs: number): MapKey[] {
    const expired: MapKey[] = [];
    const { first, end } = slotsIn(fromMs, toMs);
    for (let slot = first; slot < end; slot += 1) {
      for (const key of this.#slots.get(slot) ?? []) expired.push(key);
    }
    return expired.sort(compareKeys);
  }
}
