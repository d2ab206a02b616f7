/** Seconds from Go's zero time, 0001-01-01T00:00:00Z, to the Unix epoch. */
export const SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH = 62_135_596_800;

/**
 * A `Date` that also stores nanoseconds and a zone offset, like Go's `time.Time`. Use it as an
 * ordinary `Date`. Typed snapshots preserve it. A typed command or map value is decoded as a plain
 * `Date` with the same `getTime()`, on every server.
 *
 * A setter, such as `setHours`, reduces the precision to milliseconds. Libraries such as date-fns
 * make their own copy, which is a plain `Date`.
 *
 * @example
 * ```ts
 * import type { Log } from 'quorate';
 *
 * function startOfDay({ appendedAt }: Log): Date {
 *   const day = new Date(appendedAt);
 *   day.setUTCHours(0, 0, 0, 0);
 *   return day;
 * }
 * ```
 */
export class Timestamp extends Date {
  /** The fractional second in nanoseconds, including the milliseconds: 0 to 999,999,999. */
  declare readonly nanoseconds: number;
  /** The offset from UTC in seconds, or `null` for UTC, which Go distinguishes from offset 0. */
  declare readonly zoneOffsetSeconds: number | null;

  constructor(unixSeconds: number, nanoseconds: number, zoneOffsetSeconds: number | null = null) {
    super(unixSeconds * 1000 + Math.floor(nanoseconds / 1e6));
    this.nanoseconds = nanoseconds;
    this.zoneOffsetSeconds = zoneOffsetSeconds;
  }

  /** Go's zero time, 0001-01-01T00:00:00Z, which means "never set". Go: `time.Time{}`. */
  static get zero(): Timestamp {
    // A `Date` is mutable, so each caller gets its own.
    return new Timestamp(-SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH, 0);
  }

  /** Whole seconds since the Unix epoch, rounded down. */
  get unixSeconds(): number {
    return Math.floor(this.getTime() / 1000);
  }

  /** True for Go's zero time, which means "never set". */
  get isZero(): boolean {
    return this.unixSeconds === -SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH && this.nanoseconds === 0;
  }

  /**
   * Converts a `Date` to a UTC timestamp with millisecond precision. Returns a `Timestamp` as is.
   */
  static from(date: Date): Timestamp {
    if (date instanceof Timestamp) return date;
    const ms = date.getTime();
    const seconds = Math.floor(ms / 1000);
    return new Timestamp(seconds, (ms - seconds * 1000) * 1e6);
  }
}

/** Defines a property of every {@link Timestamp}, with the attributes of a method. */
function defineMethod(name: string, value: unknown): void {
  Object.defineProperty(Timestamp.prototype, name, { value, writable: true, configurable: true });
}

// date-fns and lodash copy a date with `new date.constructor(ms)`, but `Timestamp` takes seconds.
defineMethod('constructor', Date);

// Keeps `nanoseconds` consistent with the time.
for (const name of Object.getOwnPropertyNames(Date.prototype)) {
  if (!name.startsWith('set')) continue;
  const setter = Reflect.get(Date.prototype, name);
  defineMethod(name, function (this: Timestamp, ...values: unknown[]): number {
    const timeMs = setter.apply(this, values);
    Reflect.set(this, 'nanoseconds', this.getUTCMilliseconds() * 1e6);
    return timeMs;
  });
}

/** Go's zero time: 0001-01-01T00:00:00Z. */
export const ZERO_TIME = new Timestamp(-SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH, 0);

let lastShared = ZERO_TIME;

/**
 * Returns a {@link Timestamp}, reusing the previous instance if it is equal. Entries in a batch
 * share the same time, and creating a `Date` is slow.
 */
export function sharedTimestamp(
  seconds: number,
  nanoseconds: number,
  zone: number | null,
): Timestamp {
  const isSame =
    lastShared.nanoseconds === nanoseconds &&
    lastShared.zoneOffsetSeconds === zone &&
    lastShared.getTime() === seconds * 1000 + Math.floor(nanoseconds / 1e6);
  if (!isSame) lastShared = new Timestamp(seconds, nanoseconds, zone);
  return lastShared;
}

/**
 * Returns a copy of `date` in UTC, for user code. Equal times must not share one: a state that held
 * it twice would differ from a restored state, which holds two.
 */
export function copyTimeInUTC(date: Date): Timestamp {
  const { unixSeconds, nanoseconds } = Timestamp.from(date);
  return new Timestamp(unixSeconds, nanoseconds);
}

/** Returns a new {@link Timestamp} with the same time and zone offset. */
export function copyTime(time: Date): Timestamp {
  const { unixSeconds, nanoseconds, zoneOffsetSeconds } = Timestamp.from(time);
  return new Timestamp(unixSeconds, nanoseconds, zoneOffsetSeconds);
}
