import { describe, expect, it } from 'vitest';
import { fc } from '../dev/fixtures/fast-check.ts';
import { concatBytes, copyBytes, utf8 } from '../internal/bytes.ts';
import { Timestamp, ZERO_TIME } from '../internal/time/timestamp.ts';
import { type Log, LogType } from '../raft/ports/log.ts';
import {
  decodeRecord,
  decodeUint64,
  decodeValue,
  encodeLog,
  encodeUint64,
  encodeValue,
} from './entry-codec.ts';

const SAMPLE: Log = {
  index: 7,
  term: 3,
  type: LogType.LogCommand,
  data: utf8('set x=1'),
  extensions: null,
  appendedAt: new Timestamp(1_700_000_000, 123_456_789, 3600),
};

function recordOf(log: Log): Uint8Array {
  return copyBytes(encodeLog(log).record);
}

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');

const body = fc.option(fc.uint8Array({ maxLength: 300 }), { nil: null });
const anyLog: fc.Arbitrary<Log> = fc.record({
  index: fc.maxSafeNat().map((n) => Math.max(n, 1)),
  term: fc.maxSafeNat(),
  type: fc.constantFrom(...Object.values(LogType)),
  data: body,
  extensions: body,
  appendedAt: fc
    .tuple(
      fc.integer({ min: -62_135_596_800, max: 253_402_300_799 }),
      fc.integer({ min: 0, max: 999_999_999 }),
      fc.option(fc.integer({ min: -86_400, max: 86_400 }), { nil: null }),
    )
    .map(([seconds, nanoseconds, zone]) => new Timestamp(seconds, nanoseconds, zone)),
});

describe('encodeLog and decodeRecord', () => {
  it('round-trip arbitrary entries', async () => {
    await fc.assert(
      fc.property(fc.array(anyLog, { maxLength: 5 }), (logs) => {
        const pairs = logs.map(encodeLog);
        const decoded = pairs.map(({ key, record }) =>
          decodeRecord(decodeUint64(key, 'key'), record),
        );
        expect(decoded).toEqual(logs);
        for (const [i, { appendedAt }] of decoded.entries()) {
          expect(appendedAt.nanoseconds).toBe(logs[i]?.appendedAt.nanoseconds);
          expect(appendedAt.zoneOffsetSeconds).toBe(logs[i]?.appendedAt.zoneOffsetSeconds);
          expect(appendedAt.unixSeconds).toBe(logs[i]?.appendedAt.unixSeconds);
        }
      }),
    );
  });

  it('distinguish null from empty data and extensions', () => {
    const empty = new Uint8Array(0);
    for (const data of [null, empty]) {
      for (const extensions of [null, empty]) {
        expect(decodeRecord(7, recordOf({ ...SAMPLE, data, extensions }))).toMatchObject({
          data,
          extensions,
        });
      }
    }
  });

  it('return a plain Uint8Array when decoding a Buffer', () => {
    const { data } = decodeRecord(7, Buffer.from(recordOf(SAMPLE)));
    expect(Object.getPrototypeOf(data)).toBe(Uint8Array.prototype);
    expect(data).toEqual(SAMPLE.data);
  });

  it('detect every bit flip and truncation, and report the index', () => {
    const record = recordOf(SAMPLE);
    for (let bit = 0; bit < record.length * 8; bit += 1) {
      const corrupted = copyBytes(record);
      corrupted[bit >> 3] = (corrupted[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(() => decodeRecord(7, corrupted)).toThrow(/^log 7 is corrupt on disk/);
    }
    for (let length = 0; length < record.length; length += 1) {
      expect(() => decodeRecord(7, record.subarray(0, length))).toThrow(
        /^log 7 is corrupt on disk/,
      );
    }
  });

  it('detect a record stored under the wrong index', () => {
    expect(() => decodeRecord(8, recordOf(SAMPLE))).toThrow(
      expect.objectContaining({
        code: 'ERR_STORE_CORRUPT',
        message: expect.stringMatching(/^log 8 .*checksum/),
      }),
    );
  });

  it('reject a newer record version, reporting both versions', () => {
    const newer = recordOf(SAMPLE);
    newer[0] = 2;
    newer[4] = (newer[4] ?? 0) ^ 1;
    expect(() => decodeRecord(7, newer)).toThrow(
      expect.objectContaining({
        code: 'ERR_STORE_VERSION',
        message:
          'log 7 has record version 2, written by a newer release; this release supports version 1',
      }),
    );
  });

  it('reject an invalid type, flags, term or length despite a valid checksum', () => {
    const key = encodeUint64(7);
    const sealed = (change: (inner: Uint8Array) => void, length = 40) => {
      const inner = recordOf(SAMPLE).slice(5, length);
      change(inner);
      return encodeValue(key, inner).record;
    };
    const cases: [RegExp, Uint8Array][] = [
      [/unknown entry type 9/, sealed((inner) => inner.fill(9, 0, 1))],
      [/unknown flags 255/, sealed((inner) => inner.fill(255, 1, 2))],
      [/term .* is out of range/, sealed((inner) => inner.fill(255, 2, 10))],
      [/extensions exceed the record length/, sealed((inner) => inner.fill(255, 26, 30))],
      [/expected 35 bytes or more, got 34/, sealed(() => {}, 34)],
    ];
    for (const [message, record] of cases) {
      expect(() => decodeRecord(7, record)).toThrow(
        expect.objectContaining({
          code: 'ERR_STORE_CORRUPT',
          message: expect.stringMatching(message),
        }),
      );
    }
  });

  it('reject entry fields of the wrong type', () => {
    const cases: [RegExp, object][] = [
      [/type of log \d+ must be a LogType, got 6/, { type: 6 }],
      [/data of log \d+ must be bytes or null, got "text"/, { data: 'text' }],
      [/extensions of log \d+ must be bytes or null, got undefined/, { extensions: undefined }],
      [
        /appendedAt of log \d+ must be a valid Date, got a Date/,
        { appendedAt: new Date(Number.NaN) },
      ],
      [/appendedAt of log \d+ must be a valid Date, got null/, { appendedAt: null }],
    ];
    for (const [message, change] of cases) {
      expect(() => encodeLog(Object.assign({ ...SAMPLE }, change))).toThrow(
        expect.objectContaining({
          code: 'ERR_INVALID_ARGUMENT',
          message: expect.stringMatching(message),
        }),
      );
    }
  });

  it('store a plain Date in UTC with millisecond precision', () => {
    const log = Object.assign({ ...SAMPLE }, { appendedAt: new Date(-1) });
    const { appendedAt } = decodeRecord(7, recordOf(log));
    expect(appendedAt).toMatchObject({ nanoseconds: 999_000_000, zoneOffsetSeconds: null });
    expect(decodeRecord(7, recordOf({ ...SAMPLE, appendedAt: ZERO_TIME })).appendedAt.isZero).toBe(
      true,
    );
  });
});

describe('encodeUint64', () => {
  it('round-trips and preserves numeric order', () => {
    const numbers = [0, 1, 255, 256, 2 ** 32 - 1, 2 ** 32, 2 ** 52 + 1, Number.MAX_SAFE_INTEGER];
    const encoded = numbers.map(encodeUint64);
    expect(encoded.map((bytes) => decodeUint64(bytes, 'n'))).toEqual(numbers);
    expect(encoded.map(hex)).toEqual(encoded.map(hex).sort());
  });

  it('rejects a wrong length or a value above 2^53-1 when decoding', () => {
    expect(() => decodeUint64(utf8('short'), 'term')).toThrow(/^term .* integer of 8 bytes, got 5/);
    const big = concatBytes([Uint8Array.of(0, 32), new Uint8Array(6)]);
    expect(() => decodeUint64(big, 'term')).toThrow(/^term .* above 2\^53-1/);
  });
});

describe('decodeValue', () => {
  it('detects a corrupt value, a corrupt version and a wrong key', () => {
    const { key, record } = encodeValue(utf8('k'), utf8('value'));
    expect(decodeValue(key, record, 'k')).toEqual(utf8('value'));
    expect(() => decodeValue(utf8('l'), record, 'l')).toThrow(
      /^l is corrupt on disk: expected checksum/,
    );
    record[7] = 0;
    expect(() => decodeValue(key, record, 'k')).toThrow(/^k is corrupt on disk: expected checksum/);
    record[0] = 3;
    expect(() => decodeValue(key, record, 'k')).toThrow(/^k is corrupt on disk: expected checksum/);
    expect(() => decodeValue(key, new Uint8Array(0), 'k')).toThrow(/invalid record version 0/);
  });
});
