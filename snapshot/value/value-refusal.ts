/** Which objects msgpack cannot carry, and how an error names their place. */

/** A path in a message has at most this many steps, and a key this many characters. */
const SHOWN_STEPS = 12;
const SHOWN_KEY_LENGTH = 40;

interface Step {
  readonly holder: object;
  readonly key: string | number;
}

function textOf({ key }: Step): string {
  if (typeof key === 'number') return `[${key}]`;
  const shown = key.slice(0, SHOWN_KEY_LENGTH);
  return /^[a-z_$][\w$]*$/i.test(shown) ? `.${shown}` : `[${JSON.stringify(shown)}]`;
}

/** Thrown for a part of a value. Each array and object around the part adds its step. */
export class Refusal {
  readonly #what: string;
  /** From the inside to the outside. */
  readonly #steps: Step[] = [];

  constructor(what: string) {
    this.#what = what;
  }

  inside(holder: object, key: string | number): this {
    this.#steps.push({ holder, key });
    return this;
  }

  /** For a value that contains itself, the path ends where it does so for the first time. */
  toError(): TypeError {
    const steps = this.#steps.toReversed();
    const holders = steps.map(({ holder }) => holder);
    const cycle = holders.findIndex((holder, place) => holders.indexOf(holder) < place);
    const what = cycle < 0 ? this.#what : 'a value that contains itself';
    const path = cycle < 0 ? steps : steps.slice(0, cycle);
    const shown = path.slice(0, SHOWN_STEPS).map(textOf).join('').replace(/^\./, '');
    const rest = path.length > SHOWN_STEPS ? '...' : '';
    return new TypeError(path.length === 0 ? what : `${shown}${rest}: ${what}`);
  }
}

/**
 * The class of an object, in this realm or another one; a `Buffer` counts as a `Uint8Array`.
 * Refuses all other classes, also those that extend one of these.
 */
export function classOf(value: object): 'Object' | 'Array' | 'Date' | 'Uint8Array' {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === Array.prototype && Array.isArray(value)) return 'Array';
  if (prototype === Uint8Array.prototype && isBytes(value)) return 'Uint8Array';
  if (prototype === null)
    throw new Refusal('an object without a prototype; copy it with { ...it }');
  const tag = Object.prototype.toString.call(value);
  if (prototype === Object.prototype && tag === '[object Object]') return 'Object';
  const name = Object.hasOwn(prototype, 'constructor') ? prototype.constructor?.name : '';
  if (tag === '[object Uint8Array]' && (name === 'Uint8Array' || name === 'Buffer')) {
    return 'Uint8Array';
  }
  const isKnown = name === 'Object' || name === 'Array' || name === 'Date';
  if (isKnown && tag === `[object ${name}]`) return name;
  if (isKnown || !name) throw new Refusal('an object that is not plain');
  throw new Refusal(`${/^[AEIO]/.test(name) ? 'an' : 'a'} ${name}`);
}

/** Faster than `Object.prototype.toString`, which builds a string. */
function isBytes(value: object): boolean {
  return ArrayBuffer.isView(value) && Reflect.get(value, Symbol.toStringTag) === 'Uint8Array';
}

/** Refuses an object that has an enumerable property whose key is a symbol. */
export function refuseSymbolKeys(value: object): void {
  for (const key of Object.getOwnPropertySymbols(value)) {
    if (!Object.prototype.propertyIsEnumerable.call(value, key)) continue;
    throw new Refusal(`an object with the key ${String(key)}`);
  }
}

/** Refuses an array or a date that has more properties than its `count` elements. */
export function refuseExtraKeys(value: object, count: number, what: string): void {
  refuseSymbolKeys(value);
  // `Object.keys` would make a string of each index.
  if (Object.values(value).length <= count) return;
  throw new Refusal(`${what} with the property ${JSON.stringify(Object.keys(value)[count])}`);
}
