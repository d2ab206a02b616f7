import { NoteTag, withNote } from './item-notes.ts';
import { LargeMap } from './large-map.ts';

/** Where a date first occurred, and its ID once it has occurred in another item. */
interface FirstPlace {
  readonly position: number;
  readonly number: number;
  readonly timeMs: number;
  id: number | null;
}

/**
 * Finds the dates that several items of one list share. Every such item gets a note, including the
 * first, so that a reader need not retain the other dates. Each item still holds the date's value,
 * and so can be decoded alone.
 */
export class SharedDates {
  /** True once there was a date. A later item may share it, so no item is final from then on. */
  isPending = false;
  readonly #firstPlaces: LargeMap<FirstPlace>;
  /** The numbers of each item's note, by the item's position. */
  readonly #notes: number[][] = [];
  /** The IDs of dates whose time has changed. A generator reuses them, and the state has none. */
  readonly #reused = new Set<number | undefined>();
  #position = 0;
  #count = 0;

  /** @param isGenerated true if the items may not fit into the heap together */
  constructor(isGenerated: boolean) {
    this.#firstPlaces = new LargeMap(isGenerated);
  }

  /** Call this for the first occurrence of a date in the current item, with its number there. */
  add(date: object, number: number): void {
    this.isPending = true;
    const place = {
      position: this.#position,
      number,
      timeMs: Date.prototype.getTime.call(date),
      id: null,
    };
    const first = this.#firstPlaces.get(date);
    if (first === undefined) this.#firstPlaces.add(date, place);
    else {
      first.id ??= this.#note(first, this.#count++);
      if (!Object.is(first.timeMs, place.timeMs)) this.#reused.add(first.id);
      if (!this.#reused.has(first.id)) this.#note(place, first.id);
    }
  }

  /** Call this after each item. */
  endItem(): void {
    this.#position += 1;
  }

  /** Returns the final bytes of an item. Call this after the last one. */
  amend(item: Uint8Array, position: number): Uint8Array {
    const pairs = this.#notes[position]?.filter((_, at, all) => !this.#reused.has(all[at | 1]));
    return pairs?.length ? withNote(NoteTag.SharedDates, pairs, item) : item;
  }

  #note({ position, number }: FirstPlace, id: number): number {
    const numbers = this.#notes[position];
    if (numbers === undefined) this.#notes[position] = [number, id];
    else numbers.push(number, id);
    return id;
  }
}
