/**
 * Stand-ins for the values that msgpackr must not encode itself. It would write -0 as 0, and pass a
 * date or bytes to any extension that the application has registered for that class.
 */
import { TIMESTAMP_EXTENSION } from './value-format.ts';

/** The callback through which a msgpackr extension reserves space in the output buffer. */
export type Allocate = (sizeBytes: number) => {
  target: Uint8Array;
  targetView: DataView;
  position: number;
};

export abstract class Placeholder {
  abstract pack(allocate: Allocate): void;
}

export class NegativeZero extends Placeholder {
  pack(allocate: Allocate): void {
    const { target, targetView, position } = allocate(9);
    target[position] = 0xcb;
    targetView.setFloat64(position + 1, -0);
  }
}

/** Writes the shortest of msgpack's three timestamp formats. */
export class DatePlaceholder extends Placeholder {
  readonly #timeMs: number;

  constructor(timeMs: number) {
    super();
    this.#timeMs = timeMs;
  }

  pack(allocate: Allocate): void {
    const seconds = Math.floor(this.#timeMs / 1000);
    const nanoseconds = (this.#timeMs - seconds * 1000) * 1e6;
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
}

/** Writes the shortest of msgpack's three binary formats. */
export class BytesPlaceholder extends Placeholder {
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    super();
    this.#bytes = bytes;
  }

  pack(allocate: Allocate): void {
    const { byteLength } = this.#bytes;
    const format = Number(byteLength > 0xff) + Number(byteLength > 0xffff);
    const width = 1 << format;
    const { target, position } = allocate(1 + width + byteLength);
    target[position] = 0xc4 + format;
    for (let at = 0; at < width; at += 1) target[position + width - at] = byteLength >>> (8 * at);
    target.set(this.#bytes, position + 1 + width);
  }
}
