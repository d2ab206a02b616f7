import { wellFormed } from '../../../internal/bytes.ts';
import { assertOptions, describe, throwInvalid } from '../../../internal/checks.ts';
import { parseTimeout } from '../../../raft/internal.ts';
import { isBetween, isLockMode, type LockMode, MAX_TTL_MS, MIN_TTL_MS } from './lock-command.ts';
import type { HoldCall } from './lock-runner.ts';

/**
 * Options for `replica.singleton`, also accepted by every other lock API.
 *
 * @experimental
 */
export interface LeaseOptions {
  /**
   * How long the lock stays held after its process dies or stalls, in milliseconds, from 1000 to
   * 86,400,000 (one day). It does not limit the job's duration, because a running process renews
   * the lease. Choose three times your longest event loop stall. Default: 10,000.
   */
  readonly ttl?: number | undefined;
}

/**
 * Options for `replica.lock`.
 *
 * @experimental
 */
export interface LockOptions extends LeaseOptions {
  /** Allows any number of `shared` holders, or one `exclusive` holder. Default: `exclusive`. */
  readonly mode?: LockMode | undefined;
  /** Cancels the wait, rejecting with the signal's reason. Ignored once the lock is held. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Options for `replica.locks.request`.
 *
 * @experimental
 */
export interface LockRequestOptions extends LockOptions {
  /** If true, the callback receives `null` instead of waiting for the lock. Default: false. */
  readonly ifAvailable?: boolean | undefined;
  /** Stealing is not supported, because a partitioned holder could not be notified. */
  readonly steal?: false | undefined;
}

/**
 * Options for `replica.once`.
 *
 * @experimental
 */
export interface OnceOptions extends LeaseOptions {
  /**
   * Determines what happens if the job does not complete. With `retry`, the next caller runs it
   * again (at least once). With `skip`, later callers skip it (at most once). Default: `retry`.
   */
  readonly interrupted?: 'retry' | 'skip' | undefined;
  /**
   * The minimum time for which the replicas remember that the job is done, in milliseconds, 0 or
   * more. Default: 30 days.
   */
  readonly retention?: number | undefined;
}

const DEFAULT_TTL_MS = 10_000;
const DEFAULT_RETENTION_MS = 30 * 24 * 3_600_000;
const MAX_NAME_LENGTH = 1024;
/** The name prefix reserved by Web Locks. Job locks use it to avoid colliding with user locks. */
export const RESERVED_PREFIX = '-';

type RawOptions = { readonly [Key in keyof LockRequestOptions]?: unknown };

/** Validates arguments and builds the call for `prefix + name`. Throws `ERR_INVALID_ARGUMENT`. */
export function parseLockCall(prefix: string, name: unknown, raw: RawOptions): HoldCall {
  const { ttl = DEFAULT_TTL_MS, mode = 'exclusive', ifAvailable = false, steal = false } = raw;
  if (typeof name !== 'string' || name.length > MAX_NAME_LENGTH || wellFormed(name) !== name) {
    throwInvalid('name', `a well-formed string of up to ${MAX_NAME_LENGTH} characters`, name);
  }
  if (!isBetween(ttl, MIN_TTL_MS, MAX_TTL_MS)) {
    throwInvalid('ttl', `a number of milliseconds from ${MIN_TTL_MS} to ${MAX_TTL_MS}`, ttl);
  }
  if (!isLockMode(mode)) throwInvalid('mode', '"exclusive" or "shared"', mode);
  if (typeof ifAvailable !== 'boolean') throwInvalid('ifAvailable', 'a boolean', ifAvailable);
  if (typeof steal !== 'boolean') throwInvalid('steal', 'false', steal);
  const { signal } = parseTimeout(Object({ signal: raw.signal }));
  if (prefix === '' && name.startsWith(RESERVED_PREFIX)) {
    throwNotSupported(`expected a name that does not begin with "-", got ${describe(name)}`);
  }
  if (steal)
    throwNotSupported('steal is not supported: a partitioned holder could not be notified');
  if (ifAvailable && signal !== undefined) {
    throwNotSupported('ifAvailable and signal cannot be used together');
  }
  return { name: prefix + name, mode, ifAvailable, ttlMs: ttl, signal, atClose: 'abort' };
}

/** Validates the options for `once`. Throws `ERR_INVALID_ARGUMENT`. */
export function parseOnceOptions(options: unknown) {
  const raw = assertOptions('options', options, ['ttl', 'retention', 'interrupted']);
  const { ttl, retention = DEFAULT_RETENTION_MS, interrupted = 'retry' } = raw;
  if (!isBetween(retention, 0, Number.MAX_SAFE_INTEGER)) {
    throwInvalid('retention', 'a finite number of milliseconds, 0 or more', retention);
  }
  if (interrupted !== 'retry' && interrupted !== 'skip') {
    throwInvalid('interrupted', '"retry" or "skip"', interrupted);
  }
  return { ttl, keepMs: retention, recordsFirst: interrupted === 'skip' };
}

/** Returns the token from the `lock` option of `replica.apply`. Throws `ERR_INVALID_ARGUMENT`. */
export function parseLockToken(lock: unknown): number {
  const token: unknown = typeof lock === 'object' && lock !== null ? Object(lock).token : lock;
  if (isBetween(token, 1, Number.MAX_SAFE_INTEGER)) return token;
  throwInvalid('lock', 'a lock or its token', lock);
}

function throwNotSupported(text: string): never {
  throw new DOMException(text, 'NotSupportedError');
}
