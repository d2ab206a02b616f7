/** The `Buffer` methods that read and write numbers, as Node.js has them. */

import { checkedOffset } from './methods.ts';

/** Returns the bytes of a number, or throws unless they are all inside the buffer. */
function fieldOf(bytes: Uint8Array, offset: number, width: number): DataView {
  const start = checkedOffset(offset, bytes.length - width);
  return new DataView(bytes.buffer, bytes.byteOffset + start, width);
}

/** Throws unless an integer of this many bytes can hold the value, or its whole part. */
function assertFits(value: number | bigint, width: number, isSigned: boolean): void {
  const half = 2 ** (8 * width - 1);
  const end = isSigned ? half : 2 * half;
  // With 64 bits, no double holds the largest value, but the value is a bigint and has no fraction.
  if (value < (isSigned ? -half : 0) || (width < 8 ? value > end - 1 : value >= end))
    throw new RangeError(`${value} does not fit in ${width} bytes`);
}

function checkedWidth(width: number): number {
  if (checkedOffset(width, 6) > 0) return width;
  throw new RangeError('expected at least 1 byte, got 0');
}

/** Methods for integers of 1 to 6 bytes. */
function integers(isSigned: boolean, isLittle: boolean) {
  const placeOf = (byte: number, width: number) => (isLittle ? byte : width - 1 - byte);
  return {
    read(this: Uint8Array, offset: number, width: number): number {
      checkedOffset(offset, this.length - checkedWidth(width));
      let value = this[offset + placeOf(width - 1, width)] ?? 0;
      if (isSigned && value > 127) value -= 256;
      for (let byte = width - 2; byte >= 0; byte -= 1)
        value = 256 * value + (this[offset + placeOf(byte, width)] ?? 0);
      return value;
    },
    write(this: Uint8Array, value: number, offset: number, width: number): number {
      assertFits(+value, checkedWidth(width), isSigned);
      checkedOffset(offset, this.length - width);
      for (let byte = 0; byte < width; byte += 1) {
        const word = byte < 4 ? value : Math.floor(value / 2 ** 32);
        this[offset + placeOf(byte, width)] = word >>> (8 * (byte % 4));
      }
      return offset + width;
    },
  };
}

function integersOfWidth(width: number, isSigned: boolean, isLittle: boolean) {
  const { read, write } = integers(isSigned, isLittle);
  return {
    read(this: Uint8Array, offset = 0): number {
      return read.call(this, offset, width);
    },
    write(this: Uint8Array, value: number, offset = 0): number {
      return write.call(this, value, offset, width);
    },
  };
}

function bigints(isSigned: boolean, isLittle: boolean) {
  return {
    read(this: Uint8Array, offset = 0): bigint {
      return fieldOf(this, offset, 8)[isSigned ? 'getBigInt64' : 'getBigUint64'](0, isLittle);
    },
    write(this: Uint8Array, value: bigint, offset = 0): number {
      assertFits(value, 8, isSigned);
      fieldOf(this, offset, 8).setBigUint64(0, value, isLittle);
      return offset + 8;
    },
  };
}

function floats(width: 4 | 8, isLittle: boolean) {
  const type = width === 4 ? 'Float32' : 'Float64';
  return {
    read(this: Uint8Array, offset = 0): number {
      return fieldOf(this, offset, width)[`get${type}`](0, isLittle);
    },
    write(this: Uint8Array, value: number, offset = 0): number {
      fieldOf(this, offset, width)[`set${type}`](0, value, isLittle);
      return offset + width;
    },
  };
}

/** Returns the methods by name, such as `readUInt16LE`. */
export function numberMethods(): Record<string, unknown> {
  const methods: Record<string, unknown> = {};
  const add = (type: string, { read, write }: Record<'read' | 'write', unknown>): void => {
    methods[`read${type}`] = read;
    methods[`write${type}`] = write;
  };
  for (const order of ['LE', 'BE']) {
    const isLittle = order === 'LE';
    add(`Float${order}`, floats(4, isLittle));
    add(`Double${order}`, floats(8, isLittle));
    for (const type of ['Int', 'UInt', 'Uint']) {
      const isSigned = type === 'Int';
      add(`${type}8`, integersOfWidth(1, isSigned, isLittle));
      add(`${type}16${order}`, integersOfWidth(2, isSigned, isLittle));
      add(`${type}32${order}`, integersOfWidth(4, isSigned, isLittle));
      add(`${type}${order}`, integers(isSigned, isLittle));
      add(`Big${type}64${order}`, bigints(isSigned, isLittle));
    }
  }
  return methods;
}
