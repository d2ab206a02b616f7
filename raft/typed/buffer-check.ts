/** Includes `true` if `T` contains a `Buffer`. The depth limit ends the search in recursive types. */
type ContainsBuffer<T, Depth extends unknown[] = []> = unknown extends T
  ? false
  : Depth['length'] extends 6
    ? false
    : T extends Uint8Array | Date
      ? // Detected by a method, because browser projects do not have the `Buffer` type.
        'readUInt8' extends keyof T
        ? true
        : false
      : T extends readonly unknown[]
        ? ContainsBuffer<T[number], [...Depth, unknown]>
        : T extends object
          ? ContainsBuffer<T[keyof T], [...Depth, unknown]>
          : false;

/** The compiler prints this name in its error. */
interface BufferIsRestoredAsUint8Array {
  parseItem: unknown;
}

/**
 * The lookup table for {@link BufferCheck}. A conditional type would be simpler, but would reject a
 * state machine whose item type is generic.
 */
interface Requirements {
  [other: string]: unknown;
  buffer: BufferIsRestoredAsUint8Array;
}

/**
 * The default codec restores a `Buffer` as a plain `Uint8Array`. A machine whose item type contains
 * `Buffer` must therefore have a `parseItem` that converts it back.
 */
export type BufferCheck<Machine> = Requirements[true extends ContainsBuffer<RestoredItem<Machine>>
  ? 'buffer'
  : string];

/** The item type that a machine's `restore` or `stage` declares. */
type RestoredItem<Machine> = Machine extends
  | { restore(items: AsyncIterable<infer Item>, version: number): unknown }
  | { stage(items: AsyncIterable<infer Item>, version: number): unknown }
  ? Item
  : unknown;

/** Applies {@link BufferCheck} to one method, whose declared item type may be narrower than `Item`. */
export type CheckedMethod<Name extends string, Method> = Record<Name, Method> &
  BufferCheck<Record<Name, Method>>;
