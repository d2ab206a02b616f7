/** `dev/interop/porting-codec.test.ts` compares the codec with Go. */
import * as msgpack from '@msgpack/msgpack';
import { Timestamp } from 'quorate';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  asBytes,
  asEntries,
  asNumber,
  asString,
  asStruct,
  asTime,
  decode,
  decodeStream,
  encode,
  Float64,
} from './codec.ts';

const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');

it('reads and writes numbers of every width as another library does', () => {
  const powers = Array.from({ length: 53 }, (_, bits) => 2 ** bits);
  for (const n of powers.flatMap((power) => [power - 1, power, power + 0.5, -power, -power - 1])) {
    expect(hex(encode(n))).toBe(hex(msgpack.encode(n)));
    expect(asNumber(decode(encode(n)))).toBe(n);
  }
  expect(decode(msgpack.encode(0.25, { forceFloat32: true }))).toBe(0.25);
});

it('reads text and bytes of every width', () => {
  for (const size of [0, 1, 15, 16, 31, 32, 33, 255, 256, 65_535, 65_536]) {
    for (const text of ['x'.repeat(size), `${'x'.repeat(size)}é`]) {
      expect(msgpack.decode(encode(text))).toBe(text);
      expect(asString(decode(msgpack.encode(text)))).toBe(text);
      expect(asString(decode(msgpack.encode(Buffer.from(text))))).toBe(text);
    }
  }
});

it('reads and writes times of every width as another library does', () => {
  for (const sec of [-1, 0, 2 ** 32 - 1, 2 ** 32, 2 ** 34 - 1, 2 ** 34]) {
    for (const nsec of [0, 999_999_999]) {
      const bytes = msgpack.encodeTimeSpecToTimestamp({ sec, nsec });
      expect(hex(encode(new Timestamp(sec, nsec)))).toBe(hex(encode(bytes)));
      const time = asTime(decode(msgpack.encode(new msgpack.ExtData(-1, bytes))));
      expect([time.unixSeconds, time.nanoseconds]).toEqual([sec, nsec]);
    }
  }
});

it('does not confuse similar keys', () => {
  const names = ['', 'axb', 'ayb', 'aéb', '__proto__', 'x'.repeat(32), 'x'.repeat(58)];
  const fields = Object.fromEntries(names.map((name, at) => [name, at]));
  for (const data of [encode(fields), msgpack.encode(fields), encode(fields)]) {
    expect(Object.entries(asStruct(decode(data)))).toEqual(Object.entries(fields));
  }
  const latin1 = Buffer.from('aéb', 'latin1');
  expect(asBytes(asEntries(decode(encode(new Map([[latin1, 1]]))))?.[0]?.[0])).toEqual(latin1);
});

it('rejects a truncated value, and trailing bytes', () => {
  const data = encode([{ Name: 'a', List: [1.5, 300, 2n] }, { Name: null }]);
  for (let size = 0; size < data.length; size++) {
    expect(() => decode(data.subarray(0, size))).toThrow('truncated');
  }
  expect(() => decode(Buffer.from('ddffffffff', 'hex'))).toThrow('truncated');
  expect(() => decode(Buffer.of(1, 1))).toThrow('no more bytes');
});

it('writes a whole Float64 as a float', () => {
  expect(hex(encode(new Float64(2 ** 28)))).toBe('cb41b0000000000000');
});

it('keeps the order of integer keys', () => {
  const entries = [9n, -1n, 2n ** 60n, 3n, 0n].map((key) => [key, true] as const);
  expect(asEntries(decode(encode(new Map(entries))))).toEqual(entries);
});

it('copies a huge value a bounded number of times, and streams the values after it', async () => {
  const values = [Buffer.alloc(1e6, 1), ...Array.from({ length: 1000 }, () => Buffer.alloc(997))];
  const data = Buffer.concat(values.map(encode));
  let readBytes = 0;
  async function* chunks() {
    for (; readBytes < data.length; readBytes += 1000) {
      yield data.subarray(readBytes, readBytes + 1000);
    }
  }
  const copy = vi.spyOn(Buffer, 'concat');
  onTestFinished(() => copy.mockRestore());

  const positions: number[] = [];
  for await (const value of decodeStream(chunks())) {
    expect(asBytes(value)?.equals(values[positions.length] ?? Buffer.of())).toBe(true);
    positions.push(readBytes);
  }
  const copiedBytes = copy.mock.results.reduce((sum, { value }) => sum + value.length, 0);
  expect(copiedBytes).toBeGreaterThan(1e6);
  expect(copiedBytes).toBeLessThan(10e6);
  expect([positions.length, positions[500]]).toEqual([1001, 1_500_000]);
});
