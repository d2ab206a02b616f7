import { RaftError, type RaftErrorCode } from '../internal/raft-error.ts';
import type { Clock } from '../internal/time/clock.ts';
import { isError } from '../internal/type-guards.ts';
import { ApplyError } from './apply-failure.ts';
import { asError, codeOf, hasCode, isCorruptionError, wrapError } from './errors.ts';
import type { NodeFailure } from './node-status.ts';

/** A failure without its timestamp. */
export type Reason = Omit<NodeFailure, 'timeMs'>;

/** Guards against a cyclic chain of causes. */
const MAX_CAUSES = 8;
const DISK_FULL = ['ERR_STORE_FULL', 'ENOSPC', 'EDQUOT'];

/**
 * The summary for each error code. A summary never quotes the error message, which may contain user
 * data if a state machine threw it.
 */
const SUMMARIES: ReadonlyMap<string, string> = new Map<RaftErrorCode, string>([
  ['ERR_FSM_APPLY', 'the state machine failed to apply an entry'],
  ['ERR_FSM_RESTORE', 'the state machine failed to restore a snapshot'],
  ['ERR_FSM_WORKER', 'the state machine in the worker thread is unavailable'],
  ['ERR_RESTORE_INTERRUPTED', 'it lost leadership while restoring a backup'],
  ['ECONNREFUSED', 'connection refused'],
  ['ERR_CONNECTION_LOST', 'the connection was lost'],
  ['ERR_TRANSPORT_TIMEOUT', 'the request timed out'],
]);

/**
 * Maps a peer's error message to a code, because Go's protocol carries only the message. The
 * anchored patterns come first, because the rest of those messages is arbitrary text that could
 * match a later pattern.
 */
const REMOTE_TEXTS: readonly (readonly [RegExp, RaftErrorCode])[] = [
  [/^the state machine failed to apply (?:entry (\d+@\d+:[0-9a-f]{8}))?/, 'ERR_FSM_APPLY'],
  [/^the state machine of server .* cannot restore/, 'ERR_FSM_RESTORE'],
  [/ENOSPC|EDQUOT|MDB_MAP_FULL|no space left/i, 'ERR_STORE_FULL'],
  [/CRC mismatch/, 'ERR_SNAPSHOT_CORRUPT'],
];

function newReason(code: string, detail: string, entry = ''): Reason {
  const summary = SUMMARIES.get(code) ?? `${code || 'an error'} (see the server log)`;
  return { code, summary, detail, entry };
}

/** The summary of a peer's refusal during a migration, which `status` explains to any caller. */
export const UNKNOWN_SENDER_SUMMARY =
  'it does not know this server, and one of them has no cluster ID';

function parseRemoteReason(text: string): Reason {
  if (/^server ".*" has no cluster ID to compare/.test(text)) {
    return { ...newReason('ERR_REMOTE', text), summary: UNKNOWN_SENDER_SUMMARY };
  }
  const [pattern, code = 'ERR_REMOTE'] = REMOTE_TEXTS.find(([one]) => one.test(text)) ?? [];
  return newReason(code, text, pattern?.exec(text)?.[1]);
}

/** Describes a local error or a peer's error response. */
export function reasonOf(error: Error): Reason {
  if (hasCode(error, 'ERR_REMOTE')) return parseRemoteReason(error.message);
  const chain = [error];
  let detail = error.message;
  for (let { cause } = error; isError(cause); { cause } = cause) {
    if (chain.push(cause) > MAX_CAUSES) break;
    if (!detail.includes(cause.message)) detail += `: ${cause.message}`;
  }
  if (error instanceof ApplyError) return newReason(error.code, detail, error.entry);
  const isFull = chain.some((one) => DISK_FULL.includes(codeOf(one)));
  if (isFull) return newReason('ERR_STORE_FULL', detail);
  // Report only library and system codes. An application's error code may contain user data.
  const isKnown = error instanceof RaftError || 'syscall' in error;
  return newReason(chain.find(isCorruptionError)?.code ?? (isKnown ? codeOf(error) : ''), detail);
}

/** Wraps a storage error as `ERR_STORE_FULL` if the disk is full, or else `ERR_STORE_FAILED`. */
export function storeError(failure: string, thrown: unknown): RaftError {
  const isFull = reasonOf(asError(thrown)).code === 'ERR_STORE_FULL';
  return wrapError(isFull ? 'ERR_STORE_FULL' : 'ERR_STORE_FAILED', failure, thrown);
}

/** Runs a storage operation, and wraps its error with {@link storeError}. */
export async function storeStep<T>(failure: string, work: () => T | PromiseLike<T>): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    throw storeError(failure, thrown);
  }
}

/** Describes a fatal error, timestamped with the current time. */
export function failureOf(error: Error, clock: Clock): NodeFailure {
  return { ...reasonOf(error), timeMs: clock.wallTime().getTime() };
}

/** The error with which the TLS layer closes a healthy connection after `setCredentials`. */
export const TRUST_CHANGED = new RaftError(
  'ERR_CONNECTION_LOST',
  'connection closed to verify the peer again, because the TLS trust settings changed',
);

/**
 * A follower's answer to entries for which it has no space. The network transport closes the
 * connection instead of sending it, because a failed request can deadlock a Go leader's pipeline.
 */
export const ENTRIES_DECLINED = new RaftError('ERR_NO_SPACE', 'the follower waits for disk space');
