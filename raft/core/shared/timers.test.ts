import { describe, expect, it } from 'vitest';
import { fc } from '../../../dev/fixtures/fast-check.ts';
import { seededRandom } from '../../../internal/random.ts';
import { heartbeatIntervalMs, randomTimeoutMs } from './timers.ts';

describe('heartbeatIntervalMs', () => {
  it.each([
    [1000, 500, 100],
    [9000, 500, 100],
    [50, 50, 5],
  ])(
    'derives the interval from a %i ms heartbeat timeout and a %i ms lease',
    (heartbeatTimeoutMs, lease, expected) => {
      expect(heartbeatIntervalMs({ heartbeatTimeoutMs, leaderLeaseTimeoutMs: lease })).toBe(
        expected,
      );
    },
  );
});

describe('randomTimeoutMs', () => {
  // Go: TestRandomTimeout
  it('is at least the base and less than twice the base', async () => {
    const draw = (seed: number, baseMs: number) => {
      const waitMs = randomTimeoutMs(seededRandom(seed), baseMs);
      expect(waitMs).toBeGreaterThanOrEqual(baseMs);
      expect(waitMs).toBeLessThan(2 * baseMs);
    };
    await fc.assert(fc.property(fc.integer(), fc.integer({ min: 1, max: 1_000_000 }), draw));
  });

  it('uses the whole range', () => {
    expect(randomTimeoutMs({ next: () => 0 }, 40)).toBe(40);
    expect(randomTimeoutMs({ next: () => 0.5 }, 40)).toBe(60);
    expect(randomTimeoutMs({ next: () => 0.5 }, 40, 240)).toBe(140);
  });
});
