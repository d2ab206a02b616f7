import type { ServerID } from '../../../index.ts';
import type { Tick } from '../time/cluster-clock.ts';

/** The reserved name of the lock state machine. */
export const LOCKS = 'quorate/locks';

/**
 * The mode of a lock: `exclusive` allows a single holder, and `shared` allows any number.
 *
 * @experimental
 */
export type LockMode = 'exclusive' | 'shared';

export const MIN_TTL_MS = 1000;
/** One day. A dead holder's lock cannot be released manually, so it must expire. */
export const MAX_TTL_MS = 24 * 3_600_000;

/** Queues a lock request. The response is false if `ifAvailable` is set and the lock is busy. */
export interface RequestCommand {
  readonly kind: 'request';
  /** The random request ID. */
  readonly id: string;
  readonly name: string;
  readonly mode: LockMode;
  readonly ifAvailable: boolean;
  /** The random lease ID. */
  readonly lease: string;
  /** Creates the lease. Set only on its first request, so an expired lease is never recreated. */
  readonly opens: { readonly server: ServerID; readonly ttlMs: number } | null;
}

/** Records a lock's job as done. The response is false if the lock is no longer held. */
export interface RecordCommand extends Tick {
  readonly kind: 'record';
  readonly token: number;
  readonly keepMs: number;
  /** Whether this entry also releases the lock. */
  readonly releases: boolean;
}

/** A command for the lock table. */
export type LockCommand =
  | RequestCommand
  | RecordCommand
  /** Removes a request, waiting or granted. */
  | { readonly kind: 'drop'; readonly id: string }
  /** Restarts a lease's TTL. */
  | { readonly kind: 'renew'; readonly lease: string };

type Fields = Readonly<Record<string, unknown>>;

const isString = (value: unknown): value is string => typeof value === 'string';

/** True for a number in a range; false for NaN. */
export function isBetween(value: unknown, min: number, max: number): value is number {
  return typeof value === 'number' && value >= min && value <= max;
}

const isCount = (value: unknown): value is number => isBetween(value, 0, Number.MAX_SAFE_INTEGER);

export function isLockMode(value: unknown): value is LockMode {
  return value === 'exclusive' || value === 'shared';
}

function parseRequest({
  id,
  name,
  mode,
  ifAvailable,
  lease,
  opens,
}: Fields): RequestCommand | null {
  if (!isString(id) || !isString(name) || !isString(lease)) return null;
  if (!isLockMode(mode) || typeof ifAvailable !== 'boolean') return null;
  const request = { kind: 'request', id, name, mode, ifAvailable, lease, opens: null } as const;
  if (opens === null) return request;
  const { server, ttlMs }: Fields = Object(opens);
  if (!isString(server) || !isBetween(ttlMs, MIN_TTL_MS, MAX_TTL_MS)) return null;
  return { ...request, opens: { server, ttlMs } };
}

function parseRecord({ token, keepMs, releases, tick, elapsedMs }: Fields): RecordCommand | null {
  if (!isCount(token) || !isCount(keepMs) || !isCount(tick) || !isCount(elapsedMs)) return null;
  if (typeof releases !== 'boolean') return null;
  return { kind: 'record', token, keepMs, releases, tick, elapsedMs };
}

function parseFields(fields: Fields): LockCommand | null {
  const { kind, id, lease } = fields;
  if (kind === 'request') return parseRequest(fields);
  if (kind === 'record') return parseRecord(fields);
  if (kind === 'drop' && isString(id)) return { kind, id };
  if (kind === 'renew' && isString(lease)) return { kind, lease };
  return null;
}

/** Throws for anything but a {@link LockCommand}: any peer can propose an entry. */
export function parseLockCommand(value: unknown): LockCommand {
  const command = parseFields(Object(value));
  if (command === null) throw new TypeError('the value is not a lock command');
  return command;
}
