// This sub-path loads no native code, unlike the package's root.
import { addExtension, Packr, RESET_BUFFER_MODE } from 'msgpackr/pack';
import { Container, ValueValidator } from './check-value.ts';
import { Placeholder, packPlaceholder, packStreamed, Streamed } from './placeholder.ts';
import { assertDecodable } from './read-value.ts';
import type { SnapshotObjects } from './references.ts';
import { MAX_RETAINED_BYTES, type ValueLimits } from './value-format.ts';

const INITIAL_BUFFER_BYTES = 8192;

// Extensions are process-wide, but these classes are private, so other users are unaffected.
// msgpackr requires a type code. These do not fit in a byte, so they cannot collide with another.
addExtension({ Class: Streamed, type: 0x101, pack: packStreamed as () => Uint8Array });
addExtension({ Class: Container, write: (container: Container) => container.open() });
addExtension({ Class: Placeholder, type: 0x100, pack: packPlaceholder as () => Uint8Array });
// msgpackr selects an extension with `instanceof`, and the application may have one for `Object`.
for (const { prototype } of [Container, Placeholder, Streamed])
  Object.setPrototypeOf(prototype, null);

// Disable records to produce plain msgpack that other languages can read.
const packr = new Packr({ useRecords: false, useToJSON: false });

function pack(checked: unknown): Uint8Array {
  const { buffer, byteOffset, length } = packr.pack(checked, RESET_BUFFER_MODE);
  // Return a plain `Uint8Array`. Callers copy it with `slice`, which does not copy a `Buffer`.
  return new Uint8Array(buffer, byteOffset, length);
}

function replaceBuffer(): void {
  // msgpackr requires a `Buffer` wherever that class exists. Browsers do not have it.
  packr.useBuffer(
    globalThis.Buffer?.alloc(INITIAL_BUFFER_BYTES) ?? new Uint8Array(INITIAL_BUFFER_BYTES),
  );
}

/**
 * Encodes a value as msgpack. The result is a view of msgpackr's shared buffer and must be copied
 * immediately; most callers copy it anyway to prepend a header. Throws a `TypeError` with the path
 * of any element that would not round-trip, such as `set[1].tags: a Set`.
 *
 * @param objects decides about an object that occurs again; by default, it is encoded again
 */
export function writeValue(
  value: unknown,
  limits: ValueLimits,
  objects: SnapshotObjects | null = null,
): Uint8Array {
  const check = new ValueValidator(limits, objects);
  try {
    const bytes = check.run(value, pack);
    if (limits.isReadBack) assertDecodable(check);
    return bytes;
  } finally {
    // Deferred, because this may be a reentrant call from a getter while msgpackr is encoding.
    if (check.minBytes > MAX_RETAINED_BYTES) queueMicrotask(replaceBuffer);
  }
}
