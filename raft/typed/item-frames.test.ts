import { expect, it } from 'vitest';
import { copyBytes } from '../../internal/bytes.ts';
import { randomInteger, seededRandom } from '../../internal/random.ts';
import { TimeSlices } from '../../internal/time/time-slicer.ts';
import { type Codec, readItems, writeItems } from './item-frames.ts';

const text: Codec = {
  encode: (value) => new TextEncoder().encode(String(value)),
  decode: (bytes) => new TextDecoder().decode(bytes),
};

it('round-trips items near the buffer size through a slow sink', async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const random = seededRandom(seed);
    const items = Array.from({ length: 40 }, (_, at) =>
      String(at % 10).repeat(randomInteger(random, 1, at % 8 === 7 ? 200_000 : 30_000)),
    );
    const chunks: Uint8Array[] = [];
    const write = async (bytes: Uint8Array): Promise<number> => {
      await new Promise((resolve) => setImmediate(resolve));
      chunks.push(copyBytes(bytes));
      return bytes.length;
    };
    await writeItems({ write }, items, { codec: text, slices: new TimeSlices() });
    expect(chunks.length).toBeGreaterThan(5);
    async function* stored() {
      yield* chunks;
    }
    const read = await Array.fromAsync(readItems(stored(), text));
    expect(read.map((item, at) => item === items[at])).toEqual(items.map(() => true));
  }
});
