import { NoteTag, withNote } from './item-notes.ts';
import { LargeMap } from './large-map.ts';

/** The fields of a place: its item's position, the date's number there, and its link. */
const POSITION = 0;
const NUMBER = 1;
/** 0 for a date that no other item has. Otherwise its ID plus 1, negated in the first place. */
const LINK = 2;
const FIELDS = 3;
const INITIAL_PLACES = 4;
const BATCH_SIZE = 4096;

/**
 * Finds the dates that several items of one list share. Every such item gets a note, including the
 * first, so that a reader need not retain the other dates. Each item still holds the date's value,
 * and so can be decoded alone.
 *
 * A *place* is a date's first occurrence in an item. Most records have one, so places are kept in
 * typed arrays, outside the heap.
 */
export class SharedDates {
  readonly #firstPlaces: LargeMap<number>;
  #places = new Int32Array(FIELDS * INITIAL_PLACES);
  #timesMs = new Float64Array(INITIAL_PLACES);
  #placeCount = 0;
  /** The dates of the last places. One loop over many lookups overlaps their cache misses. */
  readonly #batch: object[] = [];
  /** The IDs of dates whose time has changed. A generator reuses them, and the state has none. */
  readonly #reused = new Set<number>();
  #position = 0;
  #idCount = 0;
  /** The first place that {@link amend} has not passed. */
  #unamended = 0;

  /** @param isGenerated true if the items may not fit into the heap together */
  constructor(isGenerated: boolean) {
    this.#firstPlaces = new LargeMap(isGenerated);
  }

  /** True once there was a date. A later item may share it, so no item is final from then on. */
  get isPending(): boolean {
    return this.#placeCount > 0;
  }

  /** Call this for the first occurrence of a date in the current item, with its number there. */
  add(date: object, number: number): void {
    const place = this.#placeCount++;
    if (place === this.#timesMs.length) this.#grow();
    this.#places[FIELDS * place + POSITION] = this.#position;
    this.#places[FIELDS * place + NUMBER] = number;
    this.#timesMs[place] = Date.prototype.getTime.call(date);
    if (this.#batch.push(date) === BATCH_SIZE) this.#linkBatch();
  }

  /** Call this after each item. */
  endItem(): void {
    this.#position += 1;
  }

  /** Call this after the last item. Returns true if any item needs {@link amend}. */
  finish(): boolean {
    this.#linkBatch();
    return this.#idCount > this.#reused.size;
  }

  /** Returns the final bytes of an item. Call this for every pending item, in order. */
  amend(item: Uint8Array, position: number): Uint8Array {
    const pairs: number[] = [];
    const firsts: [number: number, id: number][] = [];
    while (this.#unamended < this.#placeCount) {
      const at = FIELDS * this.#unamended;
      if (this.#places[at + POSITION] !== position) break;
      this.#unamended += 1;
      const number = this.#places[at + NUMBER] ?? 0;
      const link = this.#places[at + LINK] ?? 0;
      const id = Math.abs(link) - 1;
      if (link === 0 || this.#reused.has(id)) continue;
      if (link > 0) pairs.push(number, id);
      else firsts.push([number, id]);
    }
    // Servers compare the bytes of their snapshots, so every release must write this order.
    if (firsts.length > 1) firsts.sort((a, b) => a[1] - b[1]);
    for (const [number, id] of firsts) pairs.push(number, id);
    return pairs.length > 0 ? withNote(NoteTag.SharedDates, pairs, item) : item;
  }

  #linkBatch(): void {
    let place = this.#placeCount - this.#batch.length;
    for (const date of this.#batch) {
      const first = this.#firstPlaces.get(date);
      if (first === undefined) this.#firstPlaces.add(date, place);
      else this.#link(first, place);
      place += 1;
    }
    this.#batch.length = 0;
  }

  #link(first: number, place: number): void {
    const places = this.#places;
    const link = -(places[FIELDS * first + LINK] ?? 0) || ++this.#idCount;
    places[FIELDS * first + LINK] = -link;
    places[FIELDS * place + LINK] = link;
    if (!Object.is(this.#timesMs[first], this.#timesMs[place])) this.#reused.add(link - 1);
  }

  #grow(): void {
    const [places, timesMs] = [this.#places, this.#timesMs];
    this.#places = new Int32Array(2 * places.length);
    this.#places.set(places);
    this.#timesMs = new Float64Array(2 * timesMs.length);
    this.#timesMs.set(timesMs);
  }
}
