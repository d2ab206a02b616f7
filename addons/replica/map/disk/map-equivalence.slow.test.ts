import { afterEach, expect, it } from 'vitest';
import { fc, runs } from '../../../../dev/fixtures/fast-check.ts';
import { MapHarness } from '../../../../dev/fixtures/replica/map-harness.ts';
import { HashedState } from '../../../admin/compare/digest.ts';
import type { MapKey } from '../map-key.ts';
import { stateItemsOfMap } from '../map-snapshot.ts';

afterEach(() => MapHarness.closeAll());

const long = (length: number, end: string, unit = 'k'): string => unit.repeat(length) + end;
const SHORT_KEYS: MapKey[] = [
  ...['', '\0', 'a', 'a\0', 'a\0b', 'ab', '1', '\x7f', '\x80', '\x80\n\n', 'ÿ', 'Ā', '\uffff'],
  ...['😀', '\ud83d', '\ude00', '\ufffd', 'a\ud800'],
  ...[0, -0, 1, -1, 0.5, -0.5, 2 ** 53, -Number.MAX_VALUE, Number.MIN_VALUE],
  ...[long(499, ''), long(500, ''), long(500, 'a'), long(499, '😀'), long(2000, '', '\uffff')],
];
const KEYS = [...SHORT_KEYS, long(500, 'b'), long(15_999, 'a'), long(15_999, 'b')];
const PREFIXES = [
  '',
  '\0',
  'a',
  'a\0',
  '\x80',
  '\ud83d',
  '\uffff',
  'k',
  long(500, ''),
  long(501, ''),
];

const key = fc.constantFrom(...KEYS);
const value = fc.oneof(
  fc.nat(2),
  fc.constantFrom<unknown>(null, Uint8Array.of(1), long(70_000, '')),
);
const write = fc.oneof(
  fc.record({ set: fc.tuple(key, value) }),
  fc.record({ set: fc.tuple(key, value), ttl: fc.constantFrom(0.1, 500, 1700, 2 ** 53 - 1) }),
  fc.record({ delete: key }),
);
const command = fc.oneof(
  write,
  fc.record({ set: fc.tuple(key, value), expected: fc.option(value, { nil: undefined }) }),
  fc.record({
    checks: fc.array(fc.record({ key, revision: fc.constant(0) }), { maxLength: 1 }),
    changes: fc.array(write, { maxLength: 8 }),
  }),
);
const step = fc.oneof(
  { arbitrary: fc.record({ command }), weight: 8 },
  fc.record({ passMs: fc.constantFrom(130, 500, 900) }),
  fc.constantFrom('begin a write', 'sync', 'restart', 'to disk', 'to memory'),
);

function outcomeOf(log: MapHarness, given: unknown): unknown {
  try {
    return log.apply(given);
  } catch (error) {
    return error;
  }
}

async function observableState(log: MapHarness): Promise<unknown> {
  const { map, machine } = log;
  const state = new HashedState();
  for await (const item of log.items()) {
    for (const one of stateItemsOfMap('', item)) state.add(one);
  }
  return {
    size: map.size,
    entries: new Map(map),
    revisions: KEYS.map((one) => map.revision(one)),
    lists: PREFIXES.map((prefix) => map.list({ prefix })),
    hasDeadlines: machine.hasDeadlines,
    cursor: machine.history.cursor,
    sums: state.digest().machines.map(({ count, sums }) => ({ count, sums })),
  };
}

it('returns the same responses, reads and digests from in-memory and durable maps', async () => {
  const property = fc.property(fc.array(step, { minLength: 40 }), async (steps) => {
    const memory = new MapHarness();
    const disk = await MapHarness.open('on disk');
    const { machine } = disk;
    if (!('sync' in machine)) throw new Error('expected a map on disk');
    for (const [at, one] of steps.entries()) {
      if (one === 'begin a write') void machine.sync();
      else if (one === 'sync') await machine.sync();
      else if (one === 'restart') await machine.close().then(() => machine.open());
      else if (one === 'to disk') await disk.restore(memory);
      else if (one === 'to memory') await memory.restore(disk);
      else if (typeof one === 'string') throw new Error(`unknown step ${one}`);
      else if ('passMs' in one) for (const log of [memory, disk]) log.pass(one.passMs);
      else expect(await outcomeOf(disk, one.command)).toEqual(outcomeOf(memory, one.command));
      if (at % 8 === 7) expect(await observableState(disk)).toEqual(await observableState(memory));
    }
    await MapHarness.closeAll();
  });
  await fc.assert(property, runs(12));
});

it('iterates durable map keys in list() order, and returns undefined for invalid keys', async () => {
  const log = await MapHarness.open('on disk');
  for (const one of SHORT_KEYS) outcomeOf(log, { set: [one, 1] });
  for (const { map } of [log, await log.copy()]) {
    expect([...map.keys()]).toEqual(map.list().map((entry) => entry.key));
    expect(map.size).toBeGreaterThan(25);
    expect(map.has(-0)).toBe(true);
    for (const other of [undefined, null, {}, Number.NaN, 1n, long(20_000, '')]) {
      expect(Reflect.apply(map.get, map, [other])).toBeUndefined();
    }
  }
});
