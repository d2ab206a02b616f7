import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerID } from '../../../raft/configuration.ts';
import { codeOf } from '../../../raft/errors.ts';
import type { MapCommand } from '../../../replica/map/map-command.ts';
import { machineOf, ReplicatedMap } from '../../../replica/map/replicated-map.ts';
import type { MapChange } from '../../../replica/map/watch.ts';
import type { KeyValueInput } from '../../../testing/check/index.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { ClientHistory, type OpenOperation } from '../client-history.ts';
import type { RunningReplica } from './running-replica.ts';

/** The name of the map among the state machines. */
export const MAP = 'map';

const KEYS = 8;
const MAX_TTL_MS = 1500;
/** A value is gone this long after its time, when there is a leader. */
const MAX_LATE_MS = 2000;

/** What a watch has told a client; outlives the process. */
interface Mirror {
  entries: ReadonlyMap<string, string>;
  position: string | undefined;
}

/** Clients that use a `ReplicatedMap` on every replica, and a judge of what they see. */
export class MapClients {
  readonly #random: Random;
  readonly #history = new ClientHistory();
  readonly #problems: string[] = [];
  readonly #mirrors = new Map<ServerID, Mirror>();
  /** What the map was at each position, by whichever watch came there first. */
  readonly #states = new Map<string, string>();
  #count = 0;
  /** Counts restored backups: they forget values, also those whose time is not over. */
  #restores = 0;
  /** Changes that watches have told. */
  changes = 0;
  /** How often a watch had to begin anew. */
  resets = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  opened({ id, process, machines }: RunningReplica): void {
    void this.#follow(id, process, mapOf(machines));
  }

  restored(): void {
    this.#restores += 1;
  }

  act(replica: RunningReplica): void {
    this.#count += 1;
    const key = `key/${randomInteger(this.#random, 1, KEYS)}`;
    const value = `${replica.id}${this.#count}`;
    const kind = randomInteger(this.#random, 0, 9);
    if (kind < 4) this.#read(replica, key);
    else if (kind < 6) this.#change(replica, { op: 'set', key, value }, { set: [key, value] });
    else if (kind < 8) this.#swap(replica, key, value);
    else if (kind < 9) this.#change(replica, { op: 'delete', key }, { delete: key });
    else this.#setForAWhile(replica, `ttl/${this.#count}`);
  }

  judge(replicas: readonly RunningReplica[]): readonly string[] {
    const { complaint } = this.#history.judge();
    if (complaint !== null && this.#restores === 0)
      this.#problems.push(`the map is not linearizable: ${complaint}`);
    for (const { id, machines } of replicas) {
      const mirror = textOf(this.#mirrors.get(id)?.entries ?? []);
      const map = textOf(mapOf(machines));
      if (mirror !== map) {
        this.#problems.push(`${id}: a watch has told of ${mirror}, but the map is ${map}`);
      }
      if (map.includes('ttl/')) this.#problems.push(`${id}: values outlive their time: ${map}`);
    }
    return this.#problems;
  }

  #read({ node, machines }: RunningReplica, key: string): void {
    const operation = this.#history.begin({ op: 'get', key });
    node.sync(1000).then(
      () => operation.answered(mapOf(machines).get(key) ?? null),
      () => {},
    );
  }

  #swap(replica: RunningReplica, key: string, to: string): void {
    const expected = mapOf(replica.machines).get(key);
    const input: KeyValueInput = { op: 'cas', key, from: expected ?? null, to };
    this.#change(replica, input, { set: [key, to], expected });
  }

  #change(
    { node }: RunningReplica,
    input: KeyValueInput,
    command: MapCommand<string, string>,
  ): void {
    const operation = this.#history.begin(input);
    node.apply(MAP, command, randomInteger(this.#random, 1, 2000)).then(
      (before) => {
        operation.answered(input.op === 'cas' ? true : typeof before === 'string' ? before : null);
      },
      (error: unknown) => failed(operation, error),
    );
  }

  /** Its time begins when it is applied, so until `ttl` after the call it must be there. */
  #setForAWhile({ id, node, process, machines }: RunningReplica, key: string): void {
    const ttl = randomInteger(this.#random, 500, MAX_TTL_MS);
    const map = mapOf(machines);
    const endMs = process.monotonicMs() + ttl;
    const restores = this.#restores;
    node.apply(MAP, { set: [key, id], ttl }, ttl / 2).then(
      () => {
        const check = (): void => {
          if (process.monotonicMs() >= endMs || map.has(key) || restores < this.#restores) return;
          this.#problems.push(`${id}: ${key} has not lasted for ${ttl} ms`);
        };
        process.deliver(ttl / 2 - 1, check);
      },
      () => {},
    );
  }

  /** Goes on from where this client, or one on another replica, was before. */
  async #follow(
    id: ServerID,
    process: SimProcess,
    map: ReplicatedMap<string, string>,
  ): Promise<void> {
    const known = [...this.#mirrors.values()];
    const other = known[randomInteger(this.#random, 0, known.length)] ?? this.#mirrors.get(id);
    const mirror: Mirror = { entries: new Map(), position: undefined, ...other };
    this.#mirrors.set(id, mirror);
    const options = mirror.position === undefined ? {} : { after: mirror.position };
    for await (const change of map.watch('', options)) {
      if (!process.isAlive) return;
      this.changes += 1;
      mirror.entries = this.#changed(mirror.entries, change);
      mirror.position = change.position;
      this.#compare(id, mirror.entries, change.position);
    }
  }

  #changed(
    before: ReadonlyMap<string, string>,
    change: MapChange<string, string>,
  ): ReadonlyMap<string, string> {
    if (change.kind === 'reset') {
      this.resets += 1;
      return change.entries;
    }
    const entries = new Map(before);
    if (change.kind === 'set') entries.set(change.key, change.value);
    else entries.delete(change.key);
    return entries;
  }

  #compare(id: ServerID, entries: ReadonlyMap<string, string>, position: string): void {
    const text = textOf(entries);
    const known = this.#states.get(position) ?? text;
    this.#states.set(position, known);
    if (known === text) return;
    this.#problems.push(`${id}: at ${position} a watch has told of ${text}, another of ${known}`);
  }
}

/** How long it takes until all values with an end are gone. */
export const ALL_ENDED_MS = MAX_TTL_MS + MAX_LATE_MS;

/** True when a replica has no value left that has an end. */
export function haveValuesEnded({ machines }: RunningReplica): boolean {
  return !machineOf(mapOf(machines)).hasDeadlines;
}

function mapOf(machines: RunningReplica['machines']): ReplicatedMap<string, string> {
  const { [MAP]: map } = machines;
  if (map instanceof ReplicatedMap) return map as ReplicatedMap<string, string>;
  throw new Error('expected a map');
}

function textOf(entries: Iterable<[string, string]>): string {
  return JSON.stringify([...entries].sort(([a], [b]) => (a < b ? -1 : 1)));
}

function failed(operation: OpenOperation, error: unknown): void {
  const code = codeOf(error);
  if (code === 'ERR_OTHER_VALUE') operation.answered(false);
  else if (code === 'ERR_NOT_APPLIED') operation.denied();
}
