import { describe, expect, it } from 'vitest';
import { fc } from '../dev/fixtures/fast-check.ts';
import { type Random, randomInteger, seededRandom, systemRandom } from './random.ts';

function draw(random: Random, count: number): number[] {
  return Array.from({ length: count }, () => random.next());
}

describe('seededRandom', () => {
  it('produces a fixed sequence for a given seed', () => {
    expect(draw(seededRandom(42), 3)).toEqual([
      0.6011037519201636, 0.44829055899754167, 0.8524657934904099,
    ]);
    expect(draw(seededRandom(7), 20)).toEqual(draw(seededRandom(7), 20));
  });

  // Go: TestNewSeed
  it('produces different numbers for different seeds', () => {
    const firsts = Array.from({ length: 1000 }, (_, seed) => seededRandom(seed).next());
    expect(new Set(firsts).size).toBe(1000);
  });

  it('distributes values uniformly over [0, 1)', () => {
    const drawn = draw(seededRandom(1), 20_000);
    const buckets = new Array<number>(10).fill(0);
    for (const n of drawn) {
      expect(n >= 0 && n < 1).toBe(true);
      buckets[Math.floor(n * 10)] = (buckets[Math.floor(n * 10)] ?? 0) + 1;
    }
    for (const count of buckets) expect(Math.abs(count - 2000)).toBeLessThan(200);
  });
});

describe('systemRandom', () => {
  it('returns mostly distinct values over 100 draws', () => {
    expect(new Set(draw(systemRandom, 100)).size).toBeGreaterThan(90);
  });
});

describe('randomInteger', () => {
  it('returns integers within the bounds, inclusive', async () => {
    const within = (seed: number, low: number, width: number) => {
      const n = randomInteger(seededRandom(seed), low, low + width);
      expect(Number.isInteger(n) && n >= low && n <= low + width).toBe(true);
    };
    const low = fc.integer({ min: -1000, max: 1000 });
    await fc.assert(fc.property(fc.integer(), low, fc.nat({ max: 50 }), within));
    expect(randomInteger({ next: () => 0 }, 3, 5)).toBe(3);
    expect(randomInteger({ next: () => 0.999_999 }, 3, 5)).toBe(5);
  });
});
