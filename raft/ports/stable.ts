import { utf8ToString } from '../../internal/bytes.ts';
import { unknownVersion } from '../../internal/checks.ts';
import {
  listOf,
  objectOf,
  oneOf,
  optional,
  orNull,
  type Reader,
  readFlag,
  readIndex,
  readString,
  readText,
} from '../../internal/readers.ts';
import { hasMethod, isBytes } from '../../internal/shapes.ts';
import { invalidAnswer, isIndex } from '../arguments.ts';
import { isKeyNotFound, wrapError } from '../errors.ts';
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
export async function readStoredBytes(
  store: StableStore,
  key: Uint8Array,
): Promise<Uint8Array | null> {
  try {
    const value = await store.get(key);
    if (!isBytes(value)) throw invalidAnswer('get()', 'bytes', value);
    return value.length === 0 ? null : value;
  } catch (error) {
    if (isKeyNotFound(error)) return null;
    throw error;
  }
}

/** A key that Go does not have. Its value is JSON. */
export interface StableRecord<T> {
  readonly name: string;
  readonly key: Uint8Array;
  readonly read: Reader<T>;
  /** The value while the store has none. */
  readonly initial: T;
}

/** Describes the record under the key `name`. */
export function stableRecord<T>(
  name: string,
  read: Reader<T>,
  initial: NoInfer<T>,
): StableRecord<T> {
  return { name, key: encoder.encode(name), read, initial };
}

/**
 * The value in the bytes of a record. Throws `ERR_STATE_DAMAGED` if they have anything else, and
 * `ERR_STORE_VERSION` for an object with a `version` above 1: the first does not name its own.
 */
export function parseRecord<T>({ name, read }: StableRecord<T>, bytes: Uint8Array): T {
  let version: unknown;
  try {
    const value: unknown = JSON.parse(utf8ToString(bytes));
    ({ version } = Object(value));
    if (typeof version !== 'number' || version <= 1) return read(name, value);
  } catch (error) {
    throw wrapError('ERR_STATE_DAMAGED', `failed to read ${name} of the stable store`, error);
  }
  throw unknownVersion('ERR_STORE_VERSION', `${name} in the stable store`, 1, version);
}

/** Reads a record; see {@link parseRecord}. */
export async function readRecord<T>(store: StableStore, record: StableRecord<T>): Promise<T> {
  const bytes = await readStoredBytes(store, record.key);
  return bytes === null ? record.initial : parseRecord(record, bytes);
}

/** Saves a record in one write. The value passes the reader, so that a start can read it. */
export function writeRecord<T>(
  store: StableStore,
  { name, key, read }: StableRecord<T>,
  value: NoInfer<T>,
): MaybePromise<void> {
  return store.set(key, encoder.encode(JSON.stringify(read(name, value))));
}

/** The cluster and the server that data belong to; '' if unknown. */
export interface Identity {
  /** 16 hex digits. */
  readonly clusterID: string;
  /** The `localID` of the server when it joined the cluster. */
  readonly serverID: string;
  /** An entry that was committed when a leader admitted this server, which was empty. */
  readonly admitted?: SnapshotEnd | undefined;
}

/** Length of a cluster ID in hex digits. */
export const CLUSTER_ID_LENGTH = 16;

const readEnd = objectOf<SnapshotEnd>({ index: readIndex, term: readIndex });

/** Whose data these are. */
export const IDENTITY = stableRecord(
  'ClusterID',
  objectOf<Identity>({ clusterID: readString, serverID: readString, admitted: optional(readEnd) }),
  { clusterID: '', serverID: '' },
);

/** The index that a server with an empty log must reach before it may campaign. */
export const CAMPAIGN_INDEX = stableRecord('CampaignIndex', readIndex, 0);

/**
 * How far a running node is in replacing the state of its FSM by a snapshot. `storing`: the store
 * may have the snapshot already, and the FSM has not changed. `restoring`: the state of the FSM may
 * fit no snapshot and no log.
 */
export type RestoreMark = 'none' | 'storing' | 'restoring';

/** The {@link RestoreMark} of the last run. */
export const RESTORING = stableRecord('Restoring', oneOf('none', 'storing', 'restoring'), 'none');

/**
 * The state machines whose databases belong to these stores, so that a start may overwrite them;
 * `recovering` while `recoverCluster` changes them.
 */
export const DATABASES = stableRecord<readonly string[] | 'recovering'>(
  'Databases',
  (name, value) => (value === 'recovering' ? value : listOf(readString)(name, value)),
  [],
);

/** The last entry of a snapshot. */
export interface SnapshotEnd {
  /** Its index; 0 for no snapshot. */
  readonly index: number;
  /** Its term. */
  readonly term: number;
}

/**
 * The end of the snapshot for which entries were last deleted: snapshot and log together must reach
 * it. It is written after the snapshot is durable, and before the entries are deleted.
 */
export const NEEDED_SNAPSHOT = stableRecord('NeededSnapshot', readEnd, { index: 0, term: 0 });

/** Asks the next start to make this server the only voter of a new cluster. */
export interface RecoveryRequest {
  /** The random ID of the new cluster. */
  readonly clusterID: string;
  /** A start may have applied entries that were not committed, so there is no way back. */
  readonly hasBegun: boolean;
  /** The state is the snapshot of a backup, which is written after this request. */
  readonly isRestore?: boolean | undefined;
}

/** The request that `quorate recover` or `quorate restore` leaves for the next start. */
export const RECOVERY = stableRecord(
  'Recovery',
  orNull(
    objectOf<RecoveryRequest>({
      clusterID: readText,
      hasBegun: readFlag,
      isRestore: optional(readFlag),
    }),
  ),
  null,
);
