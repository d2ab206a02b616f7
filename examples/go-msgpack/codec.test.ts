/** `dev/interop/porting-codec.test.ts` compares the codec with Go. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { asBytes, asEntries, decode, decodeStream, encode, Float64 } from './codec.ts';

it('writes a whole Float64 as a float', () => {
  expect(Buffer.from(encode(new Float64(2 ** 28))).toString('hex')).toBe('cb41b0000000000000');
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
  const copy = vi.spyOn(Object.getPrototypeOf(Uint8Array.prototype), 'set');
  onTestFinished(() => copy.mockRestore());

  const positions: number[] = [];
  for await (const value of decodeStream(chunks())) {
    expect(asBytes(value)?.equals(values[positions.length] ?? Buffer.of())).toBe(true);
    positions.push(readBytes);
  }
  const copiedBytes = copy.mock.calls.reduce((sum, [from]) => sum + Object(from).length, 0);
  expect(copiedBytes).toBeGreaterThan(1e6);
  expect(copiedBytes).toBeLessThan(20e6);
  expect([positions.length, positions[500]]).toEqual([1001, 1_500_000]);
});
