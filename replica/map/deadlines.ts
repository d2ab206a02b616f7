import { type CowMap, type CowMapSnapshot, newCowMap } from '../../snapshot/cow-map.ts';
import { MAX_TICK_MS } from '../time/cluster-clock.ts';

/** Keys that end together. A tick adds at most as much time as a slot has. */
const SLOT_MS = MAX_TICK_MS;

const slotOf = (endsMs: number): number => Math.ceil(endsMs / SLOT_MS);

/** When the keys of a map end, by the time of a `ClusterClock`. */
export class Deadlines<K> {
  readonly #ends: CowMap<K, number> = newCowMap();
  /** The same keys by slot, so that a tick looks only at those that end. */
  readonly #slots = new Map<number, Set<K>>();

  get size(): number {
    return this.#ends.size;
  }

  set(key: K, endsMs: number): void {
    this.delete(key);
    this.#ends.set(key, endsMs);
    const slot = this.#slots.get(slotOf(endsMs)) ?? new Set();
    this.#slots.set(slotOf(endsMs), slot.add(key));
  }

  delete(key: K): void {
    const endsMs = this.#ends.get(key);
    if (endsMs === undefined) return;
    this.#ends.delete(key);
    const slot = this.#slots.get(slotOf(endsMs));
    slot?.delete(key);
    if (slot?.size === 0) this.#slots.delete(slotOf(endsMs));
  }

  /**
   * Removes the keys that end in a span of time, and returns them: on every replica in the order in
   * which they were set.
   */
  take(fromMs: number, toMs: number): K[] {
    const ended: K[] = [];
    for (let slot = Math.floor(fromMs / SLOT_MS) + 1; slot * SLOT_MS <= toMs; slot += 1) {
      for (const key of this.#slots.get(slot) ?? []) ended.push(key);
    }
    for (const key of ended) this.delete(key);
    return ended;
  }

  snapshot(): CowMapSnapshot<K, number> {
    return this.#ends.snapshot();
  }
}
