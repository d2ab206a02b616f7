import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { pack, unpack } from 'msgpackr';
import { describe, expect, it } from 'vitest';
import { copyTimeInUTC, sharedTimestamp, Timestamp, ZERO_TIME } from './timestamp.ts';

describe('Timestamp', () => {
  it('extends Date with nanoseconds and a zone offset', () => {
    const moment = new Timestamp(1_700_000_000, 123_456_789, 3600);
    expect(moment).toBeInstanceOf(Date);
    expect(moment.toISOString()).toBe('2023-11-14T22:13:20.123Z');
    expect([moment.unixSeconds, moment.nanoseconds]).toEqual([1_700_000_000, 123_456_789]);
    expect(moment.zoneOffsetSeconds).toBe(3600);
    expect(new Timestamp(0, 0).zoneOffsetSeconds).toBeNull();
  });

  it('has working setters unless it is frozen', () => {
    expect(new Timestamp(0, 0).setUTCMinutes(1, 2)).toBe(62_000);
  });

  it('distinguishes UTC from an offset of 0, as Go does', () => {
    expect(new Timestamp(0, 0, 0).zoneOffsetSeconds).not.toBeNull();
  });

  it('rounds unixSeconds down for times before 1970', () => {
    const moment = new Timestamp(-2, 500_000_000);
    expect([moment.getTime(), moment.unixSeconds]).toEqual([-1500, -2]);
  });

  it('converts a Date and returns a Timestamp unchanged', () => {
    const moment = Timestamp.from(new Date(-1));
    expect([moment.unixSeconds, moment.nanoseconds]).toEqual([-1, 999_000_000]);
    expect(Timestamp.from(moment)).toBe(moment);
  });
});

describe('ZERO_TIME', () => {
  it('equals 0001-01-01T00:00:00Z and is the only time for which isZero is true', () => {
    expect(ZERO_TIME.toISOString()).toBe('0001-01-01T00:00:00.000Z');
    expect(ZERO_TIME.isZero).toBe(true);
    expect(new Timestamp(ZERO_TIME.unixSeconds, 1).isZero).toBe(false);
    expect(new Timestamp(0, 0).isZero).toBe(false);
  });
});

describe('sharedTimestamp', () => {
  it('reuses the previous instance unless it has been mutated', () => {
    const first = sharedTimestamp(5, 7, null);
    expect(sharedTimestamp(5, 7, null)).toBe(first);
    first.setMilliseconds(3);
    expect(sharedTimestamp(5, 7, null).getTime()).toBe(5000);
  });

  it.each<[number, number, number | null]>([
    [6, 7, null],
    [5, 8, null],
    [5, 7, 0],
  ])('does not reuse a similar cached timestamp for %s s, %s ns, zone %s', (...fields) => {
    sharedTimestamp(5, 7, null);
    const { unixSeconds, nanoseconds, zoneOffsetSeconds } = sharedTimestamp(...fields);
    expect([unixSeconds, nanoseconds, zoneOffsetSeconds]).toEqual(fields);
  });
});

describe('copyTimeInUTC', () => {
  const ISO = '2023-11-14T22:13:20.123Z';
  const original = () => new Timestamp(1_700_000_000, 123_456_789);

  it('returns a new copy in UTC, even for equal times', () => {
    const stored = sharedTimestamp(5, 7, null);
    const first = copyTimeInUTC(stored);
    expect(first).not.toBe(stored);
    expect(copyTimeInUTC(new Timestamp(5, 7, 3600))).not.toBe(first);
    expect(copyTimeInUTC(new Timestamp(5, 8, 3600))).toMatchObject({ zoneOffsetSeconds: null });
    expect(copyTimeInUTC(new Timestamp(5, 9)).nanoseconds).toBe(9);
    expect(copyTimeInUTC(new Timestamp(6, 9)).unixSeconds).toBe(6);
    expect(copyTimeInUTC(new Date(-1)).getTime()).toBe(-1);
  });

  it('keeps nanoseconds consistent with every setter, and leaves the original alone', () => {
    const stored = original();
    const setters = Object.getOwnPropertyNames(Date.prototype).filter((key) => /^set/.test(key));
    expect(setters).toContain('setUTCHours');
    for (const name of setters) {
      const time = copyTimeInUTC(stored);
      const date = new Date(ISO);
      expect(Reflect.get(time, name).call(time, 1)).toBe(Reflect.get(date, name).call(date, 1));
      deepStrictEqual(time, Timestamp.from(date));
    }
    deepStrictEqual(stored, original());
  });

  it.each<[string, (time: Date) => Date]>([
    ['new Date', (time) => new Date(time)],
    ['its constructor, as in date-fns', (time) => Reflect.construct(time.constructor, [+time])],
    ['structuredClone', (time) => structuredClone({ time }).time],
    ['msgpackr', (time) => unpack(pack({ time })).time],
  ])('yields a writable Date when copied with %s', (_name, copyOf) => {
    const copy = copyOf(copyTimeInUTC(original()));
    expect(copy.toISOString()).toBe(ISO);
    expect(copy.setUTCHours(0, 0, 0, 0)).toBe(Date.UTC(2023, 10, 14));
  });

  it('prints and compares like any other date', () => {
    const time = copyTimeInUTC(original());
    expect(JSON.stringify(time)).toBe(`"${ISO}"`);
    expect(inspect(time)).toContain(ISO);
    expect(time).toEqual(new Date(ISO));
    deepStrictEqual(time, original());
  });
});
