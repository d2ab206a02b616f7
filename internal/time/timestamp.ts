/** Seconds from Go's zero time, 0001-01-01T00:00:00Z, to the Unix epoch. */
export const SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH = 62_135_596_800;

/**
 * A `Date` that also stores nanoseconds and a zone offset, like Go's `time.Time`. Use it as an
 * ordinary `Date`; the extra precision matters only when it is serialized.
 */
export class Timestamp extends Date {
  /** The fractional second in nanoseconds, including the milliseconds: 0 to 999,999,999. */
  readonly nanoseconds: number;
  /** The offset from UTC in seconds, or `null` for UTC, which Go distinguishes from offset 0. */
  readonly zoneOffsetSeconds: number | null;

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
