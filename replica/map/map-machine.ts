import { describe } from '../../internal/checks.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Log } from '../../raft/ports/log.ts';
import type { SnapshotItems } from '../../raft/typed/snapshot-items.ts';
import type { TypedStateMachine } from '../../raft/typed/typed-fsm.ts';
import { ClusterClock, TIMED, type TimedMachine } from '../time/cluster-clock.ts';
import { nextNumber } from '../time/rising-number.ts';
import { isEqual } from './equal-values.ts';
import type { TransactionResult } from './map-command.ts';
import { MapHistory } from './map-history.ts';
import type { MapKey } from './map-key.ts';
import { itemsOf, type MapItem, parseItem, readItems } from './map-snapshot.ts';
import { MapStore } from './map-store.ts';
import { packValue } from './packed-bytes.ts';
import { type Check, type ParsedCommand, parseCommand, type Write } from './parse-command.ts';

/** The state machine behind a `ReplicatedMap`: the rules of its commands and revisions. */
export class MapMachine
  implements TypedStateMachine<ParsedCommand, unknown, MapItem>, TimedMachine
{
  readonly [TIMED] = true;
  readonly immutableItems = true;
  readonly history = new MapHistory();
  #store = new MapStore();
  /** The last revision that was given out. */
  #revision = 0;
  #time = new ClusterClock();

  /** The entries. A snapshot replaces the whole store. */
  get store(): MapStore {
    return this.#store;
  }

  get hasDeadlines(): boolean {
    return this.#store.hasDeadlines;
  }

  useTime(time: ClusterClock): void {
    this.#time = time;
  }

  parseCommand(value: unknown): ParsedCommand {
    return parseCommand(value);
  }

  parseItem(value: unknown): MapItem {
    return parseItem(value);
  }

  apply(command: ParsedCommand, log: Log): unknown {
    if (command.kind === 'transaction') return this.#transact(command.checks, command.writes, log);
    const { check, write } = command;
    if (check !== null && !this.#holds(check)) {
      const text = `expected another value of ${describe(check.key)}: read it again`;
      return new RaftError('ERR_OTHER_VALUE', text);
    }
    const before = this.#store.read(write.key);
    this.#commit([write], log);
    return before;
  }

  expire(fromMs: number, log: Log): boolean {
    const keys = this.#store.endingIn(fromMs, this.#time.timeMs);
    if (keys.length === 0) return false;
    const deletions = keys.map((key) => ({ key, value: undefined, ttlMs: null }));
    this.#commit(deletions, log);
    return true;
  }

  snapshot(): SnapshotItems<MapItem> {
    const header = { revision: this.#revision, position: this.history.position };
    const entries = this.#store.snapshot();
    return { [Symbol.iterator]: () => itemsOf(header, entries), release: () => entries.release() };
  }

  /** Readers see the old state until all items are read. */
  async restore(items: AsyncIterable<MapItem>): Promise<void> {
    const { store, revision, position } = await readItems(items);
    this.#replace(store, revision, position);
  }

  /** Makes it as new, for another replica. */
  clear(): void {
    this.history.reopen();
    if (this.#revision > 0) this.#replace(new MapStore(), 0, '');
  }

  #replace(store: MapStore, revision: number, position: string): void {
    this.#store = store;
    this.#revision = revision;
    this.history.reset(position);
  }

  #transact(
    checks: readonly Check[],
    writes: readonly Write[],
    log: Log,
  ): TransactionResult<MapKey> {
    const failed = checks.filter((check) => !this.#holds(check)).map(({ key }) => key);
    if (failed.length > 0) return { ok: false, failed };
    this.#commit(writes, log);
    return { ok: true, revision: this.#revision };
  }

  #holds({ key, revision, comparesValue, value }: Check): boolean {
    if (revision !== null && revision !== (this.#store.get(key)?.revision ?? 0)) return false;
    return !comparesValue || isEqual(value, this.#store.read(key));
  }

  /** Makes the writes of one entry, all with one new revision. */
  #commit(writes: readonly Write[], log: Log): void {
    const revision = nextNumber(this.#revision, log);
    this.#revision = revision;
    let place = 0;
    for (const { key, value, ttlMs } of writes) {
      // The codec has decoded the value within the same limits, so it can encode it.
      const bytes = value === undefined ? undefined : packValue(value);
      const endsMs = ttlMs === null ? null : this.#time.endOf(ttlMs);
      if (bytes !== undefined) this.#store.set(key, { bytes, revision, endsMs });
      else if (!this.#store.delete(key)) continue;
      this.history.add({ key, bytes, revision, index: log.index, place });
      place += 1;
    }
  }
}
