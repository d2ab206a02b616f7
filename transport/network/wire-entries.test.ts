import { expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { concatBytes } from '../../internal/bytes.ts';
import { Decoder } from '../../internal/msgpack/decode.ts';
import { Encoder } from '../../internal/msgpack/encode.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { type Log, LogType, newLog } from '../../raft/ports/log.ts';
import { entries, logStruct } from './wire-entries.ts';

const TIME = new Timestamp(1_800_000_000, 5, null);
const LARGEST_COPIED = 100;

/** Each field has few values, so that neighbors share some fields and differ in others. */
const batches = fc.array(
  fc.record(
    {
      index: fc.constantFrom(1, 200, 70_000, 2 ** 40),
      term: fc.constantFrom(0, 1, 2, 300),
      type: fc.constantFrom(LogType.LogCommand, LogType.LogCommand, LogType.LogNoop),
      data: fc.constantFrom(null, ...[0, 3, 200].map((size) => new Uint8Array(size).fill(size))),
      extensions: fc.constantFrom(null, null, ...[0, 1, 200].map((size) => new Uint8Array(size))),
      appendedAt: fc.constantFrom(TIME, new Timestamp(1_800_000_000, 6, null), Timestamp.zero),
    },
    { noNullPrototype: true },
  ),
  { maxLength: 20 },
);

function encodeOneByOne(logs: readonly Log[]): Uint8Array {
  const to = new Encoder();
  to.arrayHeader(logs.length);
  for (const log of logs) logStruct.write(to, log);
  return to.finish();
}

function decode(bytes: Uint8Array) {
  const into = { entries: null };
  entries.read(new Decoder(bytes), into);
  return into.entries;
}

function decodeOneByOne(bytes: Uint8Array) {
  const from = new Decoder(bytes);
  const length = from.arrayHeader(100);
  return Array.from({ length }, () => logStruct.read(from, { ...newLog(), data: null }));
}

it('writes the bytes of the general codec, whatever neighbors share', async () => {
  const property = fc.property(batches, (logs) => {
    // It has to grow, and leaves some slices uncopied.
    const to = new Encoder(16, 'binary', LARGEST_COPIED);
    entries.write(to, { entries: logs });
    expect(concatBytes([...to.parts()])).toEqual(encodeOneByOne(logs));
  });
  await fc.assert(property, runs(200));
});

it('reads the entries back, whatever neighbors share', async () => {
  const property = fc.property(batches, (logs) => {
    expect(decode(encodeOneByOne(logs))).toEqual(logs);
  });
  await fc.assert(property, runs(200));
});

it('reads like the general codec if any one byte of a repeated entry differs', () => {
  const log = newLog({ index: 1, term: 1, data: Uint8Array.of(1), appendedAt: TIME });
  const bytes = encodeOneByOne([log, log, log]);
  const outcome = (read: typeof decode | typeof decodeOneByOne, input: Uint8Array) => {
    try {
      return read(input);
    } catch (error) {
      return String(error);
    }
  };
  for (let at = 1; at < bytes.length; at += 1) {
    const changed = bytes.with(at, (bytes[at] ?? 0) ^ 1);
    expect(outcome(decode, changed)).toEqual(outcome(decodeOneByOne, changed));
  }
});
