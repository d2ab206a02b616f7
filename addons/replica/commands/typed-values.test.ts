import { deepStrictEqual } from 'node:assert';
import { afterEach, expect, it } from 'vitest';
import { anyValue } from '../../../dev/fixtures/any-value.ts';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { MAP_KINDS, MapHarness } from '../../../dev/fixtures/replica/map-harness.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { newLog } from '../../../raft/ports/log.ts';
import { persistToBytes } from '../../../testing/fake/fake-snapshot.ts';
import { typedFSM } from '../../../typed.ts';
import { decodeResponse, encodeResponse } from '../../cluster/forwarding/responses.ts';
import { decodeMachineCommand, encodePooled } from './state-machine.ts';

afterEach(() => MapHarness.closeAll());

/** Returns the value with each `Timestamp` as a plain `Date`, which is how a command carries it. */
function withPlainDates(value: unknown): unknown {
  if (value instanceof Timestamp) return new Date(value.getTime());
  if (Array.isArray(value)) return value.map(withPlainDates);
  if (Object(value) !== value || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(Object(value));
  return Object.fromEntries(entries.map(([key, part]) => [key, withPlainDates(part)]));
}

/**
 * Checks that each value is either refused by `send`, or is equal and has the same classes when the
 * function that `send` returns receives it.
 */
async function checkRoute(
  send: (value: unknown) => Promise<() => unknown>,
  expectedOf = (value: unknown) => value,
  count = 500,
): Promise<void> {
  let arrived = 0;
  const property = fc.asyncProperty(anyValue, async (value) => {
    const receive = await send([value]).catch((error) => {
      expect(error.cause ?? error).toBeInstanceOf(TypeError);
    });
    if (receive === undefined) return;
    deepStrictEqual(await receive(), [expectedOf(value)]);
    arrived += 1;
  });
  await fc.assert(property, runs(count));
  expect(arrived).toBeGreaterThan(runs(count).numRuns / 2);
}

const echo = { apply: (command: unknown) => command, snapshot: () => [], restore() {} };

it('delivers a typed command, and its response on the leader', () => {
  const fsm = typedFSM(echo);
  return checkRoute(async (value) => {
    const data = fsm.encode(value);
    return () => fsm.apply(newLog({ data }));
  }, withPlainDates);
});

it("delivers a replica's command", () =>
  checkRoute(async (value) => {
    const data = encodePooled(value);
    return () => decodeMachineCommand(echo, data, 1);
  }, withPlainDates));

it('delivers a response through another server', () =>
  checkRoute(async (value) => {
    const bytes = encodeResponse(value);
    return () => decodeResponse(bytes);
  }));

it.each([
  {},
  { sharedObjects: 'keep' },
  { sharedObjects: 'copy' },
  { immutableItems: true },
] as const)('restores a snapshot item with %o', (declared) =>
  checkRoute(async (value) => {
    const restored: unknown[] = [];
    const fsm = typedFSM({
      ...echo,
      ...declared,
      snapshot: () => [value],
      async restore(items: AsyncIterable<unknown>) {
        for await (const item of items) restored.push(item);
      },
    });
    const bytes = await persistToBytes(await fsm.snapshot());
    async function* reader() {
      yield bytes;
    }
    return () => fsm.restore(reader()).then(() => restored[0]);
  }),
);

it.each(MAP_KINDS)('stores, compares and restores a map value %s', async (kind) => {
  const [log, restored] = [await MapHarness.open(kind), await MapHarness.open('in memory')];
  await checkRoute(
    async (value) => {
      await log.apply({ set: ['key', value] });
      return async () => {
        const before = await log.apply({ set: ['key', value], expected: value });
        deepStrictEqual(log.map.get('key'), before);
        deepStrictEqual((await restored.restore(log)).map.get('key'), before);
        return before;
      };
    },
    withPlainDates,
    kind === 'in memory' ? 500 : 100,
  );
});
