// This sub-path loads no native code, unlike the package's root.
import { addExtension, Packr, RESET_BUFFER_MODE } from 'msgpackr/pack';
import { Container, NegativeZero, ValueCheck } from './check-value.ts';
import { KEPT_BYTES, type ValueLimits } from './value-format.ts';

const FIRST_BUFFER_BYTES = 8192;
const NEGATIVE_ZERO = Uint8Array.of(0xcb, 0x80, 0, 0, 0, 0, 0, 0, 0);

/** How msgpackr lets an extension write into its buffer. */
type Allocate = (sizeBytes: number) => { target: Uint8Array; position: number };

/** Writes a plain double. msgpackr's own extensions have this form, which its types lack. */
function packNegativeZero(_zero: NegativeZero, allocate: Allocate): unknown {
  const { target, position } = allocate(NEGATIVE_ZERO.length);
  target.set(NEGATIVE_ZERO, position);
  return null;
}

// These hooks hold for every user of msgpackr in the process, but only we have these classes.
addExtension({ Class: Container, write: (container: Container) => container.open() });
// msgpackr demands a type. This one fits no byte, so it takes none from another user.
addExtension({ Class: NegativeZero, type: 0x100, pack: packNegativeZero as () => Uint8Array });

// Without records every value is plain msgpack, which other languages read as well.
const packr = new Packr({ useRecords: false, useToJSON: false });

function pack(checked: unknown): Uint8Array {
  const { buffer, byteOffset, length } = packr.pack(checked, RESET_BUFFER_MODE);
  // The `slice` of a Node `Buffer` would share its memory.
  return new Uint8Array(buffer, byteOffset, length);
}

function replaceBuffer(): void {
  // Where there is a `Buffer`, msgpackr needs one. A page has none.
  packr.useBuffer(
    globalThis.Buffer?.alloc(FIRST_BUFFER_BYTES) ?? new Uint8Array(FIRST_BUFFER_BYTES),
  );
}

/**
 * Encodes a value as msgpack. The result is a part of msgpackr's buffer, so copy it at once: most
 * callers put it behind a header. Throws a `TypeError` with the path of a part that `readValue`
 * would not give back, such as `set[1].tags: a Set`.
 */
export function writeValue(value: unknown, limits: ValueLimits): Uint8Array {
  const check = new ValueCheck(limits);
  try {
    return check.run(value, pack);
  } finally {
    // Not at once: this call may come from a getter, while msgpackr packs another value.
    if (check.leastBytes > KEPT_BYTES) queueMicrotask(replaceBuffer);
  }
}
