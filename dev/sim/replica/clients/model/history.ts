/**
 * A plain-data record of what a run's clients did and observed. Fields ending in `At` are
 * timestamps in global virtual milliseconds, unique per event.
 */

/** The timestamp of an event that has not happened. */
export const NEVER = Number.POSITIVE_INFINITY;
/** Two events that are this close have no timer between them. */
export const INSTANT_MS = 0.01;
/** Without faults, a few commands are committed and applied in this time. */
export const PROMPT_MS = 500;
/** Without faults, a lease or value is removed within this time after its TTL. */
export const LATE_MS = 1500;

/** One process of a replica. */
export interface Incarnation {
  readonly id: string;
  /** The journal's code version. */
  readonly code: number;
  readonly startedAt: number;
  readonly pauses: { readonly fromAt: number; untilAt: number }[];
  readyAt: number;
  /** When `ready` was first seen to have turned false. */
  unreadyAt: number;
  closingAt: number;
  /** When `close()` times out. */
  closeLimitAt: number;
  closedAt: number;
  endedAt: number;
  /** The code of the fatal error that stopped it, if any. */
  failure: string | null;
  /** The highest version under which its journal had to apply or restore. */
  highestVersion: number;
  /** Its journal has restored a snapshot. */
  hasRestored: boolean;
  /** Its journal's `restore` has thrown. */
  hasFailedRestore: boolean;
  /** Its journal has regressed to an older state. */
  hasRegressed: boolean;
}

/** A process that has just started. */
export function newIncarnation(id: string, code: number, startedAt: number): Incarnation {
  const closing = { closingAt: NEVER, closeLimitAt: NEVER, closedAt: NEVER };
  const moments = { startedAt, readyAt: NEVER, unreadyAt: NEVER, ...closing, endedAt: NEVER };
  const journal = {
    highestVersion: 0,
    hasRestored: false,
    hasFailedRestore: false,
    hasRegressed: false,
  };
  return { id, code, pauses: [], ...moments, failure: null, ...journal };
}

/** A call that returns a promise. */
export interface Call {
  readonly incarnation: Incarnation;
  readonly kind: 'apply' | 'sync' | 'query' | 'watch' | 'mistake' | LockAttemptKind;
  /** Names the call in messages. */
  readonly id: string;
  readonly calledAt: number;
  readonly timeoutMs: number;
  /** When the caller aborted its signal. */
  abortedAt: number;
  settledAt: number;
  /** `ok`, or the code of the error; empty until it settles. */
  outcome: string;
  /** The code of the error's cause. */
  cause: string;
  /** What it resolved with, as text. */
  result: string;
}

/** A call with an invalid argument. */
export interface InvalidCall extends Call {
  readonly expected: string;
}

export type Key = string | number;

/** A map entry. Each value is represented by its unique name. */
export interface Entry {
  readonly key: Key;
  readonly value: string;
  readonly revision: number;
}

/** A map command. A `null` value means that the key is absent. */
export interface MapRequest {
  readonly isTransaction: boolean;
  readonly checks: readonly { key: Key; value?: string | null; revision?: number }[];
  readonly changes: readonly { key: Key; value: string | null; ttl?: number }[];
}

/** A journal command, which appends its call's ID. */
export interface JournalRequest {
  readonly returnsError: boolean;
  /** The only version under which `parseCommand` accepts it; `null` for any. */
  readonly onlyVersion: number | null;
}

/** A call of `apply`. */
export interface Write extends Call {
  /** The command as text, unique within a run. */
  readonly command: string;
  readonly request: MapRequest | JournalRequest;
  /** The fencing token passed as `lock`. */
  readonly token: number | null;
}

/** A committed entry and its effect on the reference state machine. */
export interface Step {
  readonly index: number;
  /** An upper bound on the commit time. */
  readonly seenAt: number;
  /** The client command that the entry applied, if any. */
  readonly command: string | null;
  /** The version under which the journal has applied its last command; 0 before the first. */
  readonly version: number;
  /** The map afterward. */
  readonly entries: readonly Entry[];
}

/** A read of one replica's state machines. */
export interface Read {
  readonly incarnation: Incarnation;
  /** The event or call immediately before the read. */
  readonly after: 'nothing' | 'ready' | 'end' | Call;
  readonly lines: readonly string[];
  readonly prefix: string;
  readonly entries: readonly Entry[];
  readonly version: number;
}

/** A change of one key. */
export interface Change {
  readonly key: Key;
  readonly value: string | null;
  /** `null` if unknown to the model: the map does not store a deletion's revision. */
  readonly revision: number | null;
}

/** A watch item that resets the consumer to a full state. */
export interface Reset {
  readonly entries: readonly Omit<Entry, 'revision'>[];
  readonly incarnation: Incarnation;
  /** True if the watch had just started, or the map's history may have been too short. */
  readonly hasReason: boolean;
}

/** A watch. If resumed with `after`, it includes the items before that cursor. */
export interface Watch extends Call {
  readonly prefix: string;
  readonly items: (Change | Reset)[];
}

type LockAttemptKind = 'request' | 'lock' | 'singleton' | 'once';

/** A request for a lock, and the job that ran under it. For `lock()`, `release()` settles it. */
export interface LockAttempt extends Call {
  readonly kind: LockAttemptKind;
  /** The lock name, including the prefix that `singleton` and `once` add. */
  readonly name: string;
  readonly mode: string;
  readonly ttlMs: number;
  readonly ifAvailable: boolean;
  readonly retentionMs: number;
  /** `interrupted: 'skip'` */
  readonly skipsIfInterrupted: boolean;
  /** True for `singleton`'s automatic retry after releasing the previous attempt's lock. */
  readonly isRepeat: boolean;
  startedAt: number;
  token: number;
  /** When the lock's signal was aborted. */
  signaledAt: number;
  /** The longest period in which the replica applied nothing and the signal was not aborted. */
  silenceMs: number;
  endedAt: number;
  hasThrown: boolean;
}

/** An item in a `locks.query()` result. */
export interface ListedLock {
  readonly name: string;
  readonly mode: string;
  readonly clientId: string;
}

export interface Query extends Call {
  held: readonly ListedLock[];
  pending: readonly ListedLock[];
}

/** One invocation of an `apply` listener. */
export interface ListenerCall {
  readonly index: number;
  readonly command: string;
  readonly calledAt: number;
  /** The replica may have restored a snapshot since the listener's last call. */
  readonly mayFollowGap: boolean;
  endedAt: number;
}

/** The state at a listener's last call, and the actual state at the end of the run. */
export interface LastEvent {
  readonly incarnation: Incarnation;
  readonly type: string;
  readonly observed: string;
  readonly actual: string;
}

export class History {
  readonly incarnations: Incarnation[] = [];
  readonly steps: Step[] = [];
  /** All calls, including those in the lists below. */
  readonly calls: Call[] = [];
  readonly writes: Write[] = [];
  readonly invalidCalls: InvalidCall[] = [];
  readonly watches: Watch[] = [];
  readonly attempts: LockAttempt[] = [];
  readonly queries: Query[] = [];
  readonly reads: Read[] = [];
  /** The invocations of each `apply` listener. */
  readonly listeners: ListenerCall[][] = [];
  readonly lastEvents: LastEvent[] = [];
  /** The replicas that were voters in every configuration. */
  voters: readonly string[] = [];
  /** No fault or election occurs after this time. */
  stableAt = NEVER;
  endAt = NEVER;
}

/** Yields a message for each violation of one guarantee. */
export type Rule = (history: History) => Iterable<string>;

/** Returns `at`, or the end of the pause that contains it. */
export function awakeFrom({ pauses }: Incarnation, at: number): number {
  let awakeAt = at;
  for (const { fromAt, untilAt } of pauses) {
    if (fromAt <= awakeAt + INSTANT_MS && awakeAt < untilAt) awakeAt = untilAt;
  }
  return awakeAt;
}

/** Returns `at`, or the start of the pause that delayed it. */
export function awakeUntil({ pauses }: Incarnation, at: number): number {
  let awakeAt = at;
  for (const { fromAt, untilAt } of [...pauses].reverse()) {
    if (fromAt < awakeAt && awakeAt <= untilAt + INSTANT_MS) awakeAt = fromAt;
  }
  return awakeAt;
}

/** True while a replica is known to be neither starting nor stopping. */
export function isServing(incarnation: Incarnation, at: number): boolean {
  return (
    incarnation.readyAt < at &&
    at < Math.min(incarnation.unreadyAt, incarnation.closingAt, incarnation.endedAt)
  );
}

/** Formats a timestamp. */
export function ms(at: number): string {
  return at === NEVER ? 'never' : `${at.toFixed(1)} ms`;
}
