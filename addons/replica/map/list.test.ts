import { afterEach, describe, expect, it, vi } from 'vitest';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { MAP_KINDS, MapHarness } from '../../../dev/fixtures/replica/map-harness.ts';
import type { MapKey } from './map-key.ts';
import { MapStore } from './map-store.ts';
import type { ListOptions } from './replicated-map.ts';

afterEach(() => MapHarness.closeAll());

/** The longest key that a durable map sorts without truncation. */
const LONG = 'k'.repeat(500);
/** In the order of `list`. */
const KEYS: MapKey[] = [
  ...[-Number.MAX_VALUE, -1, 0, 0.5, 9, 10],
  ...['', '\0', '10', '9', 'a', 'a\0', 'ab', 'k', LONG],
  ...['a', 'aa', 'ab', 'b', 'c', 'd', 'e', 'f'].map((rest) => LONG + rest),
  ...[`${LONG.slice(1)}lb`, 'l', '\x80', '😀', '\uffff'],
];

const key = fc.constantFrom(...KEYS);
const options = fc.record(
  {
    prefix: fc.constantFrom('', '', 'a', 'b', 'k', LONG, `${LONG}a`, '\ud83d'),
    after: key,
    limit: fc.integer({ min: 1, max: 5 }),
  },
  { requiredKeys: [] },
);
const step = fc.record({ set: fc.subarray(KEYS), delete: fc.array(key), options });

function listOf(model: Map<MapKey, number>, { prefix = '', after, limit }: ListOptions) {
  return KEYS.slice(after === undefined ? 0 : KEYS.indexOf(after) + 1)
    .filter((one) => model.has(one))
    .filter((one) => prefix === '' || (typeof one === 'string' && one.startsWith(prefix)))
    .slice(0, limit)
    .map((one) => ({ key: one, value: model.get(one) }));
}

describe.each(MAP_KINDS)('list() on a map %s', (kind) => {
  it('matches a reference model after arbitrary writes', async () => {
    const log = await MapHarness.open(kind);
    const model = new Map<MapKey, number>();
    for (const [at, one] of (await fc.sample(step, runs(300))).entries()) {
      for (const key of one.set) {
        log.apply({ set: [key, at] });
        model.set(key, at);
      }
      // After a sync, a page combines records from the file with unwritten changes.
      if (at % 50 === 0 && 'sync' in log.machine) await log.machine.sync();
      for (const key of one.delete) {
        log.apply({ delete: key });
        model.delete(key);
      }
      expect(log.map.list(one.options)).toMatchObject(listOf(model, one.options));
    }
  });

  it('examines only a few keys to return a page of a large map', async () => {
    const log = await MapHarness.open(kind);
    log.set(...Array.from({ length: 2000 }, (_, at) => `key/${1000 + at}`));
    log.map.list({ limit: 1 });
    const prefixChecks = vi.spyOn(String.prototype, 'startsWith');
    const reads = vi.spyOn(MapStore.prototype, 'read');
    const page = log.map.list({ prefix: 'key/', after: 'key/2022', limit: 3 });
    const counts = [prefixChecks.mock.calls.length, reads.mock.calls.length];
    vi.restoreAllMocks();
    expect(page.map(({ key }) => key)).toEqual(['key/2023', 'key/2024', 'key/2025']);
    expect(Math.max(...counts)).toBeLessThan(20);
  });
});

it.each([
  [{ limit: 0 }, 'limit must be a whole number >= 1, got 0'],
  [{ limit: 1.5 }, 'limit must be a whole number >= 1, got 1.5'],
  [{ limit: '2' }, 'limit must be a whole number >= 1, got "2"'],
  [{ after: null }, 'after must be a finite number or a string'],
  [{ after: Number.NaN }, 'after must be a finite number or a string'],
  [{ after: { key: 'a' } }, 'after must be a finite number or a string'],
  [{ prefix: 1 }, 'prefix must be a string, got 1'],
  [{ limits: 1 }, 'did you mean limit?'],
])('rejects list(%o)', (given, text) => {
  const error = { code: 'ERR_INVALID_ARGUMENT', message: expect.stringContaining(text) };
  expect(() => new MapHarness().map.list(Object(given))).toThrow(expect.objectContaining(error));
});
