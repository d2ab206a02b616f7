import { RaftError } from '../raft-error.ts';

/** Seconds from Go's zero time, 0001-01-01T00:00:00Z, to the Unix epoch. */
export const SECONDS_FROM_YEAR_ONE_TO_UNIX_EPOCH = 62_135_596_800;

/**
 * A `Date` that also stores nanoseconds and a zone offset, like Go's `time.Time`. Use it as an
 * ordinary `Date`. Typed commands and snapshot items encode it as a plain `Date`: `getTime()` stays
 * the same, but the class, `nanoseconds` and `zoneOffsetSeconds` are lost.
 *
 * The `appendedAt` that a state machine receives is frozen. The setters of a frozen timestamp, such
 * as `setHours`, throw `ERR_FROZEN_TIMESTAMP`, so call them on a copy. Libraries such as date-fns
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

/** Defines a property of every {@link Timestamp}, with the attributes of a method. */
function defineMethod(name: string, value: unknown): void {
  Object.defineProperty(Timestamp.prototype, name, { value, writable: true, configurable: true });
}

// date-fns and lodash copy a date with `new date.constructor(ms)`, but `Timestamp` takes seconds.
defineMethod('constructor', Date);

// `Object.freeze` does not protect the time in a `Date`, so the setters have to check.
for (const name of Object.getOwnPropertyNames(Date.prototype)) {
  if (!name.startsWith('set')) continue;
  const setter = Reflect.get(Date.prototype, name);
  defineMethod(name, function (this: Timestamp, ...values: unknown[]): number {
    if (!Object.isFrozen(this)) return setter.apply(this, values);
    throw new RaftError(
      'ERR_FROZEN_TIMESTAMP',
      `cannot call ${name}() on a frozen Timestamp, which log entries may share: ` +
        'make a copy first, with new Date(log.appendedAt)',
    );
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

let lastFrozen = Object.freeze(Timestamp.zero);

/**
 * Returns a frozen copy of `date` in UTC, for user code. Like {@link sharedTimestamp}, it reuses the
 * previous instance if it is equal. It never returns an instance that the log holds, because
 * `Date.prototype.setTime.call` can change even a frozen one.
 */
export function frozenTimestamp(date: Date): Timestamp {
  const time = Timestamp.from(date);
  const isSame =
    lastFrozen.nanoseconds === time.nanoseconds && lastFrozen.getTime() === time.getTime();
  if (!isSame) lastFrozen = Object.freeze(new Timestamp(time.unixSeconds, time.nanoseconds));
  return lastFrozen;
}

/** Returns a new, unfrozen {@link Timestamp} with the same time and zone offset. */
export function copyTime(time: Date): Timestamp {
  const { unixSeconds, nanoseconds, zoneOffsetSeconds } = Timestamp.from(time);
  return new Timestamp(unixSeconds, nanoseconds, zoneOffsetSeconds);
}
