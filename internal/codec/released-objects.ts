import { LargeMap } from './large-map.ts';

/**
 * Remembers the objects of a generator's items without keeping them alive. The items may be copies
 * of data outside the heap, and may not fit into it together.
 */
export class ReleasedObjects {
  readonly owner: string | undefined;
  /** The item that is being encoded, and its position in its list. */
  item: unknown = null;
  position: number;
  /** The position of each object's item. */
  readonly #positions = new LargeMap<number>(true);

  constructor(owner: string | undefined, position: number) {
    this.owner = owner;
    this.position = position;
  }

  /** Returns the position of the item with which `value` was added, if any. */
  positionOf(value: object): number | undefined {
    return this.#positions.get(value);
  }

  /** Adds an object of the current item. */
  add(value: object): void {
    this.#positions.add(value, this.position);
  }
}
