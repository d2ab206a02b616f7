import { expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { Timestamp } from '../time/timestamp.ts';
import { msgpackCodec } from './msgpack-codec.ts';

const SHARED = Object.freeze({ id: 1 });
const anyItem = fc.anything({
  maxDepth: 2,
  key: fc.constantFrom('a', 'é', '7', '\ud800'),
  values: [
    fc.oneof(fc.integer(), fc.double(), fc.string({ unit: 'binary' }), fc.date(), fc.uint8Array()),
    fc.constantFrom(null, [undefined], 2n ** 70n, Buffer.of(1), new Timestamp(1, 2, null)),
    fc.constant([SHARED, SHARED]),
  ],
});

function failureOf(read: (bytes: Uint8Array) => unknown, bytes: Uint8Array): string | null {
  try {
    read(bytes);
    return null;
  } catch (error) {
    return String(error);
  }
}

it.each(['copy', 'keep'] as const)(
  'fails the check only as the decoder does (%s)',
  async (declared) => {
    const { checkItem, decodeItem } = msgpackCodec.withSharing({ sharedObjects: declared });
    const anyByte = fc.oneof(fc.nat(255), fc.nat(7), fc.constantFrom(0x81, 0xd4));
    const changes = fc.array(fc.tuple(fc.nat(), anyByte), { maxLength: 2 });
    const property = fc.property(anyItem, changes, (item, edits) => {
      const bytes = msgpackCodec.encodeItem(item).slice();
      for (const [at, byte] of edits) bytes[at % bytes.length] = byte;
      expect(failureOf(checkItem, bytes)).toBe(failureOf(decodeItem, bytes));
    });
    await fc.assert(property, runs(1000));
    expect(() => checkItem(Uint8Array.of(0xd4, 0, 0))).toThrow('must not be undefined');
  },
);
