import { expect, it } from 'vitest';
import { fc, runs } from '../../../dev/fixtures/fast-check.ts';
import { MapHarness } from '../../../dev/fixtures/replica/map-harness.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';

const bytesOf = (value: unknown): number[] => [...msgpackCodec.encode([value]).subarray(1)];

/** Names and headers have a short and a long msgpack encoding. A peer may send either. */
const nameOf = (name: string) =>
  fc.constantFrom(bytesOf(name), [0xd9, name.length, ...bytesOf(name).slice(1)]);
const headerOf = (short: number, long: number, count: number) =>
  fc.constantFrom<number[]>([short + count], [long, 0, count]);
const joined = (...parts: fc.Arbitrary<number[]>[]) => fc.tuple(...parts).map((all) => all.flat());
const counted = (short: number, long: number) => (parts: number[][]) =>
  joined(headerOf(short, long, parts.length), fc.constant(parts.flat()));
const arrayOf = counted(0x90, 0xdc);
const objectOf = counted(0x80, 0xde);

const key = fc.constantFrom<unknown>('a', 'set', 1).map(bytesOf);
const value = fc.constantFrom<unknown>(0, 'set', { set: [1, 2] }, [3, 4], undefined).map(bytesOf);
const set = joined(nameOf('set'), fc.oneof(fc.tuple(key, value).chain(arrayOf), value));
const field = fc.oneof(set, set, joined(nameOf('delete'), key), joined(nameOf('expected'), value));
const write = fc.array(field, { minLength: 1, maxLength: 3 }).chain(objectOf);
const writes = fc.array(write, { maxLength: 2 }).chain(arrayOf);
const changes = joined(nameOf('changes'), fc.oneof(writes, writes, value));
const transaction = fc.array(changes, { minLength: 1, maxLength: 2 }).chain(objectOf);

it('treats non-canonical encodings and repeated fields the same as the canonical command', async () => {
  const asSent = new MapHarness();
  const asDecoded = new MapHarness();
  let applied = 0;
  for (const bytes of await fc.sample(fc.oneof(write, transaction), runs(1000))) {
    const data = Uint8Array.from(bytes);
    const command = msgpackCodec.decode(data);
    try {
      asSent.machine.parseCommand(command);
    } catch {
      continue;
    }
    applied += 1;
    expect(asSent.applyBytes(data)).toEqual(asDecoded.apply(command));
    expect(asSent.map.list()).toEqual(asDecoded.map.list());
  }
  expect(applied).toBeGreaterThan(200);
});

it.each([1, 1000])('copies a %i-byte value without re-encoding it', (length) => {
  const log = new MapHarness();
  // No encoder writes a short length in four bytes.
  const value = [0xc6, 0, 0, length >> 8, length & 0xff, ...new Array(length).fill(7)];
  const data = Uint8Array.from([0x81, ...bytesOf('set'), 0x92, ...bytesOf('a'), ...value]);
  log.applyBytes(data);
  data.fill(0);
  expect(log.machine.store.get('a')?.bytes).toHaveLength(value.length);
  expect(log.map.get('a')).toEqual(new Uint8Array(length).fill(7));
});
