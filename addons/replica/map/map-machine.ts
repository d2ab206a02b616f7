import type { Log, MaybePromise } from '../../../index.ts';
import { bytesEqual } from '../../../internal/bytes.ts';
import { describe } from '../../../internal/checks.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { isBytes, isDate } from '../../../internal/type-guards.ts';
import type { StateItem } from '../../../raft/internal.ts';
import type { Position } from '../../../typed.ts';
import { type BuiltInLog, BuiltInMachine } from '../commands/built-in.ts';
import { nextMonotonicNumber } from '../time/monotonic-number.ts';
import { type EncodedValue, encodedValuesOf } from './encoded-values.ts';
import type { TransactionResult } from './map-command.ts';
import { type Change, MapHistory } from './map-history.ts';
import type { MapKey } from './map-key.ts';
import { type MapItem, parseItem, stateItemsOfMap } from './map-snapshot.ts';
import type { MapStore } from './map-store.ts';
import { pack } from './packed-bytes.ts';
import { type Check, type ParsedCommand, parseCommand, type Write } from './parse-command.ts';

/**
 * The state machine behind a `ReplicatedMap`. It implements commands and revisions; subclasses
 * store the entries in memory or on disk.
 */
export abstract class MapMachine extends BuiltInMachine {
  readonly history = new MapHistory();
  /** Called when entries cannot be read or written. The replica must stop. */
  onFailure: (error: Error) => void = () => {};

  abstract get store(): MapStore;

  /** Prepares the map for use by a replica. */
  abstract open(): MaybePromise<void>;

  /** Called after the replica has stopped. Does nothing if the map is not open. */
  abstract close(): MaybePromise<void>;

  /** Records a change in the history. */
  protected abstract recordChange(change: Change): void;

  get hasDeadlines(): boolean {
    return this.store.hasDeadlines;
  }

  parseCommand(value: unknown): ParsedCommand {
    return parseCommand(value);
  }

  parseItem(value: unknown): MapItem {
    return parseItem(value);
  }

  override stateItemsOf(name: string, item: unknown): Iterable<StateItem> {
    return stateItemsOfMap(name, item);
  }

  override hasExpiredItems(fromMs: number): boolean {
    return this.store.expiringIn(fromMs, this.time.timeMs).length > 0;
  }

  /** @param _position stored only by a durable map */
  expire(fromMs: number, log: Log, _position?: Position): boolean {
    const keys = this.store.expiringIn(fromMs, this.time.timeMs);
    if (keys.length === 0) return false;
    const deletions = keys.map((key) => ({ key, ttlMs: null }));
    this.#commit(deletions, [], log);
    return true;
  }

  /** Applies a command, and returns its response. */
  protected execute(command: ParsedCommand, log: BuiltInLog): unknown {
    const values = encodedValuesOf(command, log.data ?? new Uint8Array());
    if (command.kind === 'transaction') {
      const failed = command.checks
        .filter((check) => !this.#passesCheck(check))
        .map(({ key }) => key);
      if (failed.length > 0) return { ok: false, failed } satisfies TransactionResult<MapKey>;
      this.#commit(command.writes, values, log);
      return { ok: true, revision: this.store.revision } satisfies TransactionResult<MapKey>;
    }
    const { check, write } = command;
    if (check !== null && !this.#passesCheck(check)) {
      const text =
        `compare-and-set failed: ${describe(check.key)} does not have the expected value; ` +
        'read it again before retrying';
      return new RaftError('ERR_VALUE_MISMATCH', text);
    }
    const before = log.isRemote === true ? undefined : this.store.read(write.key);
    this.#commit([write], values, log);
    return before;
  }

  #passesCheck({ key, revision, comparesValue, value }: Check): boolean {
    if (revision !== null && revision !== (this.store.get(key)?.revision ?? 0)) return false;
    return !comparesValue || isEqual(value, this.store.read(key));
  }

  /** Applies one entry's writes under a single new revision. A write without a value deletes. */
  #commit(writes: readonly Write[], values: readonly EncodedValue[], log: Log): void {
    const revision = nextMonotonicNumber(this.store.revision, log);
    this.store.revision = revision;
    let ordinal = 0;
    for (const [at, { key, ttlMs }] of writes.entries()) {
      const value = values[at];
      const bytes = value && pack(value, 0, value.length);
      const expiresAtMs = ttlMs === null ? null : this.time.expiryTime(ttlMs);
      if (bytes !== undefined) this.store.set(key, { bytes, revision, expiresAtMs });
      else if (!this.store.delete(key)) continue;
      this.recordChange({ key, bytes, revision, index: log.index, ordinal });
      ordinal += 1;
    }
  }
}

/** Compares two decoded values deeply, ignoring property order and the class of byte arrays. */
function isEqual(a: unknown, b: unknown): boolean {
  if (!isObject(a) || !isObject(b)) return Object.is(a, b);
  if (isBytes(a) && isBytes(b)) return bytesEqual(a, b);
  if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false;
  if (isDate(a) && isDate(b)) return a.getTime() === b.getTime();
  const keys = Object.keys(a);
  if (keys.length !== Object.keys(b).length) return false;
  for (const key of keys) if (!Object.hasOwn(b, key) || !isEqual(a[key], b[key])) return false;
  return true;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
