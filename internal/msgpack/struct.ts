import { assert } from '../assert.ts';
import type { Decoder } from './decode.ts';
import { Encoder } from './encode.ts';
import { MsgpackError } from './error.ts';

/** One field of a Go struct: its name on the wire and how its value is encoded and decoded. */
export interface Field<T> {
  readonly key: string;
  readonly write: (to: Encoder, from: T) => void;
  readonly read: (from: Decoder, into: T) => void;
  /** Returns true to omit the field: for quorate extensions and Go's `omitempty` fields. */
  readonly isAbsent?: ((from: T) => boolean) | undefined;
}

/** An unsigned integer field. */
export function uint<N extends string>(key: string, name: N): Field<Record<N, number>> {
  return {
    key,
    write: (to, from) => to.uint(from[name]),
    read: (from, into) => {
      into[name] = from.uint();
    },
  };
}

/** A signed integer field. */
export function int<N extends string>(key: string, name: N): Field<Record<N, number>> {
  return {
    key,
    write: (to, from) => to.int(from[name]),
    read: (from, into) => {
      into[name] = from.int();
    },
  };
}

/** A bool field. */
export function bool<N extends string>(key: string, name: N): Field<Record<N, boolean>> {
  return {
    key,
    write: (to, from) => to.bool(from[name]),
    read: (from, into) => {
      into[name] = from.bool();
    },
  };
}

/** A byte slice field; nil and empty are different. */
export function bytes<N extends string>(key: string, name: N): Field<Record<N, Uint8Array | null>> {
  return {
    key,
    write: (to, from) => to.bytes(from[name]),
    read: (from, into) => {
      into[name] = from.bytes();
    },
  };
}

/** A field with a custom codec. The helpers above are specialized because every RPC uses them. */
export function field<N extends string, V>(
  key: string,
  name: N,
  write: (to: Encoder, value: V) => void,
  read: (from: Decoder) => V,
): Field<Record<N, V>> {
  return {
    key,
    write: (to, from) => write(to, from[name]),
    read: (from, into) => {
      into[name] = read(from);
    },
  };
}

/** A string field that holds an identifier. */
export function name<N extends string>(
  key: string,
  name: N,
  read = (from: Decoder) => from.name(),
): Field<Record<N, string>> {
  return field(key, name, (to, text) => to.string(text), read);
}

/** Writes an array; `null` is Go's nil. */
export function writeList<T>(to: Encoder, items: readonly T[] | null, write: (item: T) => void) {
  if (items === null) return to.nil();
  to.arrayHeader(items.length);
  for (const item of items) write(item);
}

/** Reads an array of at most `limit` items; nil decodes as empty. */
export function readList<T>(from: Decoder, limit: number, read: () => T): T[] {
  const items: T[] = [];
  for (let left = from.arrayHeader(limit); left > 0; left -= 1) items.push(read());
  return items;
}

/** A mutable `T`, filled in during decoding. */
export type Draft<T> = { -readonly [K in keyof T]: T[K] };

interface KeyedField<T> extends Field<T> {
  readonly encodedKey: Uint8Array;
  /** Its own bit if it is optional, and else 0. */
  readonly bit: number;
}

function withEncodedKey<T>(field: Field<T>, bit: number): KeyedField<T> {
  const key = new Encoder(32);
  key.string(field.key);
  // One shape for all fields keeps the loops over them fast.
  const { write, read, isAbsent } = field;
  return { key: field.key, write, read, isAbsent, encodedKey: key.finish(), bit };
}

/**
 * The codec for a Go struct, encoded as a map sorted by field name. Like Go, the decoder accepts
 * keys in any order, skips unknown keys and keeps the last duplicate. It also accepts an array of
 * the fields in declaration order, or nil, which leaves every field unchanged.
 */
export class Struct<T> {
  readonly #declared: readonly KeyedField<T>[];
  readonly #sorted: readonly KeyedField<T>[];
  readonly #optional: readonly KeyedField<T>[];

  /** @param fields in Go's declaration order; extension fields may appear anywhere */
  constructor(fields: readonly Field<T>[]) {
    const optional = fields.filter(({ isAbsent }) => isAbsent !== undefined);
    assert(optional.length < 31, 'a struct has too many optional fields');
    const keyed = fields.map((one) =>
      withEncodedKey(one, one.isAbsent ? 1 << optional.indexOf(one) : 0),
    );
    this.#optional = keyed.filter(({ bit }) => bit !== 0);
    this.#declared = keyed.filter(({ isAbsent }) => isAbsent === undefined);
    this.#sorted = keyed.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  write(to: Encoder, value: T): void {
    let absent = 0;
    let count = this.#sorted.length;
    for (const field of this.#optional) {
      if (!field.isAbsent?.(value)) continue;
      absent |= field.bit;
      count -= 1;
    }
    to.mapHeader(count);
    for (const field of this.#sorted) {
      if (absent & field.bit) continue;
      to.verbatim(field.encodedKey);
      field.write(to, value);
    }
  }

  /** Decodes the next value into `into`, which must be zero-initialized, and returns it. */
  read(from: Decoder, into: T): T {
    if (from.takeNil()) return into;
    const isArray = from.isArrayNext();
    const fields = isArray ? this.#declared : this.#sorted;
    const count = isArray ? from.arrayHeader(Number.MAX_SAFE_INTEGER) : from.mapHeader();
    for (let i = 0, next = 0; i < count; i += 1, next += 1) {
      if (!isArray) next = this.#readKey(from, next);
      const field = fields[next];
      try {
        if (field === undefined) from.skip();
        else field.read(from, into);
      } catch (error) {
        // Adds the name of the field, so that the logged error says where decoding failed.
        if (field === undefined || !(error instanceof MsgpackError)) throw error;
        throw new MsgpackError(`${field.key}: ${error.message}`);
      }
    }
    return into;
  }

  /**
   * Consumes a key and returns the position of its field, or -1 if it is unknown. Keys normally
   * arrive in order, from position `expected`, except that optional fields may be missing. Comparing
   * their bytes is much faster than decoding them.
   */
  #readKey(from: Decoder, expected: number): number {
    const fields = this.#sorted;
    for (let at = expected; at < fields.length; at += 1) {
      const field = fields[at];
      if (field !== undefined && from.takeIfNext(field.encodedKey)) return at;
    }
    const key = from.text();
    return fields.findIndex((field) => field.key === key);
  }
}

/** Encodes a type byte followed by a struct, the message format of memberlist and serf. */
export function encodeTyped<T>(
  type: number,
  struct: Pick<Struct<T>, 'write'>,
  value: T,
): Uint8Array {
  const to = new Encoder();
  to.byte(type);
  struct.write(to, value);
  return to.finish();
}
