import { isDate, isMap, isSet } from '../../../internal/type-guards.ts';
import { pathTo } from './first-difference.ts';

/** An object that a command modified while two snapshot items shared it. */
export interface ModifiedSharing {
  /** Where the object is in both items. */
  readonly paths: string;
  /** Describes the command. */
  readonly entries: string;
  /** The snapshot before the command. */
  readonly bytes: Uint8Array;
}

/** States the cause and the remedy. */
export function describeSharing({ paths, entries }: ModifiedSharing): string {
  return (
    `${paths} are one object in two snapshot items, and ${entries} modifies it. Each item is ` +
    'restored separately: put both into one item, or store one and rebuild the other in restore().'
  );
}

/** Lists the keys and values of an object, one level deep. A custom codec may allow any class. */
function partsOf(object: object): (readonly [unknown, unknown])[] {
  if (isDate(object)) return [['time', object.getTime()]];
  if (ArrayBuffer.isView(object)) {
    return [['bytes', new Uint8Array(object.buffer, object.byteOffset, object.byteLength).join()]];
  }
  if (isMap(object)) return [...object];
  if (isSet(object)) return [...[...object].entries()];
  // Getters are not called, because each call may return a new object.
  return Object.keys(object).map((key) => [
    key,
    Object.getOwnPropertyDescriptor(object, key)?.value,
  ]);
}

interface Place {
  readonly path: string;
  /** The position of the last item that has the object. */
  item: number;
}

/** The objects that are in more than one item of a typed snapshot. */
export class SharedObjects {
  readonly #places = new Map<object, Place>();
  /** Each shared object with its keys and values at the time, by its paths. */
  readonly #shared = new Map<string, { object: object; contents: unknown[] }>();
  #itemCount = 0;

  /** Records the next item. */
  addItem(root: unknown): void {
    const item = this.#itemCount;
    this.#itemCount += 1;
    const pending: [unknown, string][] = [[root, `[${item}]`]];
    // The loop also visits what it adds.
    for (const [object, path] of pending) {
      if (typeof object !== 'object' || object === null) continue;
      const first = this.#places.get(object);
      if (first?.item === item) continue;
      const parts = partsOf(object);
      if (first === undefined) this.#places.set(object, { path, item });
      else {
        first.item = item;
        this.#shared.set(`${first.path} and ${path}`, { object, contents: parts.flat() });
      }
      for (const [key, part] of parts) {
        if (typeof part !== 'object') continue;
        const name = typeof key === 'object' ? '<key>' : String(key);
        pending.push([part, pathTo(path, name, Array.isArray(object))]);
      }
    }
  }

  has(paths: string): boolean {
    return this.#shared.has(paths);
  }

  /** Returns the paths of an object that has changed since, and that `later` items still share. */
  findModified(later: SharedObjects): string | null {
    const stillShared = new Set(Array.from(later.#shared.values(), ({ object }) => object));
    for (const [paths, { object, contents }] of this.#shared) {
      if (!stillShared.has(object)) continue;
      const now = partsOf(object).flat();
      const isSame =
        now.length === contents.length && now.every((one, at) => Object.is(one, contents[at]));
      if (!isSame) return paths;
    }
    return null;
  }
}
