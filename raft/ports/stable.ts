import { utf8ToString } from '../../internal/bytes.ts';
import { hasMethod } from '../../internal/has-method.ts';
import { invalidAnswer, isIndex } from '../arguments.ts';
import { isKeyNotFound } from '../errors.ts';
import type { MaybePromise } from './log.ts';

/**
 * Stores a node's term and vote (figure 2, persistent state). A write must be durable (fsynced)
 * when the call has returned or its promise has resolved. A write that throws or rejects stops the
 * node: a disk that failed once is not trusted again. Go: `StableStore`.
 */
export interface StableStore {
  /** Stores bytes under a key. Go: `StableStore.Set`. */
  set(key: Uint8Array, value: Uint8Array): MaybePromise<void>;
  /**
   * The bytes under a key, or an empty array if there are none. It may also throw `ErrKeyNotFound`,
   * or any error with its text "not found". Go: `StableStore.Get`.
   */
  get(key: Uint8Array): MaybePromise<Uint8Array>;
  /**
   * Stores a number, 0 to 2^53-1, under a key. `get` may or may not return it. Go:
   * `StableStore.SetUint64`.
   */
  setUint64(key: Uint8Array, value: number): MaybePromise<void>;
  /**
   * The number under a key, or 0 if there is none. It may also throw `ErrKeyNotFound`, or any error
   * with its text "not found". Go: `StableStore.GetUint64`.
   */
  getUint64(key: Uint8Array): MaybePromise<number>;
}

/** One write of a {@link AtomicStableStore}. Beyond Go. */
export interface StableWrite {
  /** The key. */
  readonly key: Uint8Array;
  /** Bytes as for `set`, or a number, 0 to 2^53-1, as for `setUint64`. */
  readonly value: Uint8Array | number;
}

/** Optional ability: writes several keys in one atomic, durable write. Beyond Go. */
export interface AtomicStableStore extends StableStore {
  /** Performs all writes or none, even if it throws, rejects or the power fails. */
  setMany(writes: readonly StableWrite[]): MaybePromise<void>;
}

/** True when `store` can write several keys at once. */
export function isAtomicStable(store: StableStore): store is AtomicStableStore {
  return hasMethod(store, 'setMany');
}

const encoder = new TextEncoder();
/** Key of the current term. The same as in Go, so that a converted store works. */
export const KEY_CURRENT_TERM = encoder.encode('CurrentTerm');
/** Key of the term of the last vote. */
export const KEY_LAST_VOTE_TERM = encoder.encode('LastVoteTerm');
/** Key of the candidate of the last vote (its encoded address). */
export const KEY_LAST_VOTE_CANDIDATE = encoder.encode('LastVoteCand');
/** Key of the ids of the cluster and of the server. Beyond Go. */
export const KEY_CLUSTER_ID = encoder.encode('ClusterID');
/**
 * Key of the index that a server with an empty log must reach before it may campaign. Beyond Go.
 * Its name on disk is fixed.
 */
export const KEY_CAMPAIGN_INDEX = encoder.encode('CatchUpIndex');

/** Key of the list of the servers that were removed. Beyond Go. */
export const KEY_FORMER_MEMBERS = encoder.encode('FormerMembers');

/** Key of the {@link RestoreMark}. Beyond Go. */
export const KEY_RESTORING = encoder.encode('Restoring');

/** How far a running node is in replacing the state of its FSM by a snapshot. */
export const RestoreMark = {
  None: 0,
  /** The state of the FSM may fit no snapshot and no log. */
  Restoring: 1,
  /** The store may have the snapshot already, and the FSM has not changed. */
  Storing: 2,
} as const;

/** A value of {@link RestoreMark}. */
export type RestoreMark = (typeof RestoreMark)[keyof typeof RestoreMark];

/** Key that is above 0 once a durable state machine has used these stores. Beyond Go. */
export const KEY_DATABASES = encoder.encode('Databases');

/** Key of the last entry of the snapshot for which the log was last shortened. Beyond Go. */
export const KEY_NEEDED_SNAPSHOT = encoder.encode('NeededSnapshot');

/** Key of the request that `quorate recover` leaves for the next start. Beyond Go. */
export const KEY_RECOVERY = encoder.encode('Recovery');

/** Reads a number; a missing key is 0. */
export async function readUint64(store: StableStore, key: Uint8Array): Promise<number> {
  try {
    const value = await store.getUint64(key);
    if (isIndex(value)) return value;
    throw invalidAnswer('getUint64()', 'a whole number from 0 to 2^53 - 1', value);
  } catch (error) {
    if (isKeyNotFound(error)) return 0;
    throw error;
  }
}

/** Reads bytes; a missing key is `null`. */
export async function readBytes(store: StableStore, key: Uint8Array): Promise<Uint8Array | null> {
  try {
    const value = await store.get(key);
    if (!(value instanceof Uint8Array)) throw invalidAnswer('get()', 'bytes', value);
    return value.length === 0 ? null : value;
  } catch (error) {
    if (isKeyNotFound(error)) return null;
    throw error;
  }
}

/** The cluster and the server that data belong to; '' if unknown. */
export interface Identity {
  /** 16 hex digits. */
  readonly clusterID: string;
  /** The `localID` of the server when it joined the cluster. */
  readonly serverID: string;
}

/** Length of a cluster ID in hex digits. */
export const CLUSTER_ID_LENGTH = 16;

/** Reads the ids of the cluster and the server that the data belong to. */
export async function readIdentity(store: StableStore): Promise<Identity> {
  const text = utf8ToString(await readBytes(store, KEY_CLUSTER_ID));
  const clusterID = text.slice(0, CLUSTER_ID_LENGTH);
  return { clusterID, serverID: text.slice(CLUSTER_ID_LENGTH) };
}

/** Saves the ids of the cluster and the server, in one write. */
export function writeIdentity(store: StableStore, identity: Identity): MaybePromise<void> {
  return store.set(KEY_CLUSTER_ID, encoder.encode(identity.clusterID + identity.serverID));
}

/** The last entry of a snapshot. */
export interface SnapshotEnd {
  /** Its index; 0 for no snapshot. */
  readonly index: number;
  /** Its term. */
  readonly term: number;
}

/** Reads how far snapshot and log must reach together; index 0 if no entry was ever deleted. */
export async function readNeededSnapshot(store: StableStore): Promise<SnapshotEnd> {
  return decodeNeededSnapshot(await readBytes(store, KEY_NEEDED_SNAPSHOT));
}

/** Reads the value of {@link KEY_NEEDED_SNAPSHOT}. */
export function decodeNeededSnapshot(value: Uint8Array | null): SnapshotEnd {
  const [term = 0, index = 0] = utf8ToString(value).split('-').map(Number);
  return { index, term };
}

/** Saves the end of a durable snapshot, before entries are deleted for it. */
export function writeNeededSnapshot(store: StableStore, end: SnapshotEnd): MaybePromise<void> {
  return store.set(KEY_NEEDED_SNAPSHOT, encoder.encode(`${end.term}-${end.index}`));
}

/** Asks the next start to make this server the only voter of a new cluster. */
export interface RecoveryRequest {
  /** The random ID of the new cluster. */
  readonly clusterID: string;
  /** A start may have applied entries that were not committed, so there is no way back. */
  readonly hasBegun: boolean;
}

/** Reads the request for a recovery; `null` if there is none. */
export async function readRecoveryRequest(store: StableStore): Promise<RecoveryRequest | null> {
  const [clusterID = '', mark] = utf8ToString(await readBytes(store, KEY_RECOVERY)).split(' ');
  return clusterID === '' ? null : { clusterID, hasBegun: mark !== undefined };
}

/** Saves the request for a recovery; `null` clears it. */
export function writeRecoveryRequest(
  store: StableStore,
  request: RecoveryRequest | null,
): MaybePromise<void> {
  const text = request === null ? '' : request.clusterID + (request.hasBegun ? ' begun' : '');
  return store.set(KEY_RECOVERY, encoder.encode(text));
}
