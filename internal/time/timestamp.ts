/** Seconds from 0001-01-01T00:00:00Z, where Go's zero time lies, to the Unix epoch. */
export const SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH = 62_135_596_800;

/**
 * A timestamp that keeps nanoseconds and the time zone, as Go does. To its user it
 * is an ordinary `Date`; the extra digits only matter when it is written back to a wire or a disk.
 */
export class Timestamp extends Date {
  /** 0 to 999,999,999: the whole fraction of the second, milliseconds included. */
  readonly nanoseconds: number;
  /** Offset from UTC in seconds, or `null` for UTC itself (which Go tells apart from offset 0). */
  readonly zoneOffsetSeconds: number | null;

  constructor(unixSeconds: number, nanoseconds: number, zoneOffsetSeconds: number | null = null) {
    super(unixSeconds * 1000 + Math.floor(nanoseconds / 1e6));
    this.nanoseconds = nanoseconds;
    this.zoneOffsetSeconds = zoneOffsetSeconds;
  }

  /** Whole seconds since the Unix epoch, rounded down. */
  get unixSeconds(): number {
    return Math.floor(this.getTime() / 1000);
  }

  /** True for Go's zero time, which means "never set". */
  get isZero(): boolean {
    return this.unixSeconds === -SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH && this.nanoseconds === 0;
  }

  /** Keeps a `Timestamp` as it is and reads any other `Date` as UTC with millisecond precision. */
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
 * A {@link Timestamp} that may be the one of the last call: the entries of a batch have the same
 * time, and creating a `Date` is slow.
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
