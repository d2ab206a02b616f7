import { TIMESTAMP_EXTENSION } from './value-format.ts';

/** The callback through which a msgpackr extension reserves space in the output buffer. */
type Allocate = (size: number) => { target: Uint8Array; targetView: DataView; position: number };

/**
 * Stands in for a value that msgpackr must not encode itself. It would write -0 as 0, and pass a
 * date or bytes to any extension that the application has registered for that class.
 */
export class Placeholder {
  readonly value: number | Date | Uint8Array;

  constructor(value: number | Date | Uint8Array) {
    this.value = value;
  }
}

/** Uses the undeclared signature of msgpackr's built-in extensions, which return nothing. */
export function packPlaceholder({ value }: Placeholder, allocate: Allocate): unknown {
  if (typeof value === 'number') return packDouble(value, allocate);
  return ArrayBuffer.isView(value) ? packBytes(value, allocate) : packDate(value, allocate);
}

function packDouble(value: number, allocate: Allocate): void {
  const { target, targetView, position } = allocate(9);
  target[position] = 0xcb;
  targetView.setFloat64(position + 1, value);
}

/** Writes a msgpack timestamp. Dates before 1970 or after early 2106 use the 96-bit format. */
function packDate(date: Date, allocate: Allocate): void {
  const timeMs = date.getTime();
  const seconds = Math.floor(timeMs / 1000);
  const nanoseconds = (timeMs - seconds * 1000) * 1e6;
  if (seconds < 0 || seconds >= 2 ** 32) {
    const { target, targetView, position } = allocate(15);
    target.set([0xc7, 12, TIMESTAMP_EXTENSION], position);
    targetView.setUint32(position + 3, nanoseconds);
    targetView.setBigInt64(position + 7, BigInt(seconds));
    return;
  }
  const sizeBytes = nanoseconds === 0 ? 6 : 10;
  const { target, targetView, position } = allocate(sizeBytes);
  target[position] = nanoseconds === 0 ? 0xd6 : 0xd7;
  target[position + 1] = TIMESTAMP_EXTENSION;
  if (nanoseconds !== 0) targetView.setUint32(position + 2, nanoseconds * 4);
  targetView.setUint32(position + sizeBytes - 4, seconds);
}

/** Writes the shortest of msgpack's three binary formats. */
function packBytes(bytes: Uint8Array, allocate: Allocate): void {
  const { byteLength } = bytes;
  const format = Number(byteLength > 0xff) + Number(byteLength > 0xffff);
  const width = 1 << format;
  const { target, position } = allocate(1 + width + byteLength);
  target[position] = 0xc4 + format;
  for (let at = 0; at < width; at += 1) target[position + width - at] = byteLength >>> (8 * at);
  target.set(bytes, position + 1 + width);
}

/** Stands in for a large array or map, whose parts are produced one at a time as they are written. */
export class Streamed {
  readonly kind: 'array' | 'map';
  /** The number of elements or entries, at least 16. */
  readonly size: number;
  /** Returns the next element. A map's keys and values alternate. */
  readonly partAt: (index: number) => unknown;

  constructor(kind: Streamed['kind'], size: number, partAt: Streamed['partAt']) {
    this.kind = kind;
    this.size = size;
    this.partAt = partAt;
  }
}

/** Has the same signature as {@link packPlaceholder}, with msgpackr's own encoder added. */
export function packStreamed(
  { kind, size, partAt }: Streamed,
  allocate: Allocate,
  pack: (value: unknown) => void,
): unknown {
  const isLong = size > 0xffff;
  const { target, targetView, position } = allocate(isLong ? 5 : 3);
  target[position] = (kind === 'map' ? 0xde : 0xdc) + Number(isLong);
  if (isLong) targetView.setUint32(position + 1, size);
  else targetView.setUint16(position + 1, size);
  const count = kind === 'map' ? 2 * size : size;
  for (let index = 0; index < count; index += 1) pack(partAt(index));
  return undefined;
}
