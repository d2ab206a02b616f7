/**
 * The inner loops of CRC-64 as a WebAssembly module. JavaScript has no fast 64-bit integers, and a
 * snapshot is checksummed several times between the leader's disk and a follower's state machine.
 * Measured on Node.js 20 and 24, the module is six times as fast as slicing-by-8 in JavaScript.
 *
 * A CRC is the remainder of a polynomial division, so adding a multiple of the polynomial to the
 * input does not change it. {@link DISTANCES} describes a multiple with only eight terms, all
 * byte-aligned, so a byte can be eliminated by XORing it into seven later bytes. The first loop
 * folds 64 bytes at a time this way until only a few thousand remain. The second loop processes
 * those byte by byte with a lookup table. In both, each byte collects the seven earlier bytes that
 * fold into it, because loads are much cheaper than unaligned stores.
 *
 * The module is short enough to assemble by hand. It is laid out in the order of the binary
 * format (https://webassembly.github.io/spec/core/binary/). To review it, read crc64-module.wat,
 * which is the same module as text. A test checks that the two match, so change them together.
 */

/**
 * A byte contributes the same remainder as seven copies of it at these offsets further on. The
 * offsets were found by search, and are spaced apart to avoid store-forwarding stalls.
 */
const DISTANCES = [1063, 1474, 1658, 2491, 2767, 2996, 3258] as const;
const LAST_DISTANCE = 3258;
/** Bytes folded per iteration: four 16-byte vectors. */
const STEP = 64;

/** The offset of the input window. The page before it has the lookup table, and ends in zeros. */
export const WINDOW_OFFSET = 65_536;
/** The size of the input window. */
export const WINDOW_BYTES = 4 * 65_536;
const PAGES = 5;

const I32 = 0x7f;
const I64 = 0x7e;

// Indexes of the function's parameters and locals.
const crc = 0;
const at = 1;
const end = 2;
/** The address that lies {@link LAST_DISTANCE} before `at`, because offsets cannot be negative. */
const back = 3;
const LOCALS = [1, 1, I32];

const get = (variable: number): number[] => [0x20, variable];
const set = (variable: number): number[] => [0x21, variable];
const i32 = (value: number): number[] => [0x41, ...signedLeb128(value)];
/** Below 64 the signed form of a constant is one byte. */
const i64 = (value: number): number[] => [0x42, value];
const loadByte = (offset: number): number[] => [0x31, 0, ...leb128(offset)];
const storeByte = [0x3c, 0, 0];
const loadI64 = [0x29, 0, 0];
const storeI64 = [0x37, 0, 0];
const loadV128 = (offset: number): number[] => [0xfd, 0x00, 0, ...leb128(offset)];
const storeV128 = (offset: number): number[] => [0xfd, 0x0b, 0, ...leb128(offset)];
const xorV128 = [0xfd, 0x51];
const xor = 0x85;
const shiftLeft = 0x86;
const shiftRight = 0x88;
const toI32 = 0xa7;
const addI32 = 0x6a;
const subtractI32 = 0x6b;
const andI32 = 0x71;
const isBelow = 0x49;
const isNotBelow = 0x4f;
const block = [0x02, 0x40];
const loop = [0x03, 0x40];
const breakIf = (depth: number): number[] => [0x0d, depth];
const continueLoop = [0x0c, 0];
const continueIf = [0x0d, 0];
const close = 0x0b;

const advance = (count: number): number[] => [...get(at), ...i32(count), addI32, ...set(at)];
const bytesLeft = [...get(end), ...get(at), subtractI32, ...i32(LAST_DISTANCE + STEP)];

const setBack = [...get(at), ...i32(LAST_DISTANCE), subtractI32, ...set(back)];

/** Loads the value at `offset` from `at`, and XORs the seven that fold into it. */
function collect(load: (offset: number) => number[], combine: number[], offset: number): number[] {
  const earlier = DISTANCES.map((distance) => load(LAST_DISTANCE - distance + offset));
  return [get(at), load(offset), ...earlier.flatMap((one) => [get(back), one, combine])].flat();
}

const foldLoop = [
  [block, bytesLeft, isBelow, breakIf(0)],
  // XOR the current remainder into the next eight bytes.
  [get(at), get(at), loadI64, get(crc), xor, storeI64, i64(0), set(crc)],
  loop,
  setBack,
  [0, 16, 32, 48].flatMap((by) => [get(at), collect(loadV128, xorV128, by), storeV128(by)]),
  [advance(STEP), bytesLeft, isNotBelow, continueIf, close, close],
].flat(2);

const tableLoop = [
  [block, loop, get(at), get(end), isNotBelow, breakIf(1)],
  setBack,
  // Look up the low byte in the table, whose entries are eight bytes each.
  [get(crc), collect(loadByte, [xor], 0), xor, i64(3), shiftLeft],
  [toI32, i32(255 << 3), andI32, loadI64],
  [get(crc), i64(8), shiftRight, xor, set(crc)],
  // This byte was not folded, so later ones must not collect it.
  [get(at), i64(0), storeByte],
  [advance(1), continueLoop, close, close],
].flat(2);

/** Encodes an unsigned LEB128 integer. */
function leb128(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...leb128(value >> 7)];
}

/** Encodes a non-negative integer as signed LEB128, where bit 6 of the last byte is the sign. */
function signedLeb128(value: number): number[] {
  return value < 64 ? [value] : [(value & 127) | 128, ...signedLeb128(value >> 7)];
}

const sized = (bytes: readonly number[]): number[] => [...leb128(bytes.length), ...bytes];
const name = (text: string): number[] => sized([...text].map((letter) => letter.charCodeAt(0)));

/** Returns the module in the binary format. */
export function moduleBytes(): Uint8Array<ArrayBuffer> {
  const body = [...LOCALS, ...foldLoop, ...tableLoop, ...get(crc), close];
  const sections: readonly (readonly [id: number, content: number[]])[] = [
    [1, [1, 0x60, 3, I64, I32, I32, 1, I64]],
    [3, [1, 0]],
    [5, [1, 0, PAGES]],
    [7, [2, ...name('memory'), 2, 0, ...name('update'), 0, 0]],
    [10, [1, ...sized(body)]],
  ];
  const magicAndVersion = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const content = sections.flatMap(([id, bytes]) => [id, ...sized(bytes)]);
  return Uint8Array.from([...magicAndVersion, ...content]);
}

/** The part of the WebAssembly API used here: Node's types do not declare it. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Record<string, unknown> };
  readonly Memory: abstract new () => { readonly buffer: ArrayBuffer };
};

/**
 * The module's exports. `update` extends the CRC over memory [at, end), overwriting that range. The
 * {@link LAST_DISTANCE} bytes before `at` must be zero.
 */
export interface Crc64Module {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly update: (crc: bigint, at: number, end: number) => bigint;
}

/** Instantiates the module. The caller must fill in the lookup table. */
export function crc64Module(): Crc64Module {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(moduleBytes()));
  const { memory, update } = exports;
  if (!(memory instanceof WebAssembly.Memory) || typeof update !== 'function') {
    throw new TypeError('expected a module that exports its memory and a function');
  }
  return {
    memory,
    update(before, from, to) {
      const after: unknown = update(before, from, to);
      if (typeof after !== 'bigint') throw new TypeError(`expected 64 bits, got ${typeof after}`);
      return after;
    },
  };
}
