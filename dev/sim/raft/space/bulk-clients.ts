import { utf8, utf8ToString } from '../../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import { hasCode } from '../../../../raft/errors.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import type { Calls } from '../clients/calls.ts';
import type { SpacePlan } from './space-plan.ts';

const TICK_MS = 10;
/** The clients write at most one disk's worth in this time. */
const FILL_MS = 1000;
/** A state that is only rewritten has this many keys. */
const REWRITTEN_KEYS = 3;
const DELETE_PROBABILITY = 0.1;
/** Enough of a command to include its unique tag. */
const NAME_BYTES = 32;

function nameOf(data: Uint8Array | null): string {
  return utf8ToString(data?.subarray(0, NAME_BYTES) ?? null);
}

/** `Config.freesSpace` for the simulator's commands. */
export function isDeletion(command: Uint8Array): boolean {
  return nameOf(command).startsWith('delete ');
}

/** Clients that write large values to the leader, and check that no log has a refused command. */
export class BulkClients {
  /** The number of commands that failed with `ERR_NO_SPACE`. */
  refusals = 0;
  readonly #cluster: SupervisedCluster;
  readonly #calls: Calls;
  readonly #random: Random;
  readonly #plan: SpacePlan;
  readonly #logged = new Set<string>();
  readonly #refused = new Set<string>();
  #keys = 0;
  #commands = 0;

  constructor(cluster: SupervisedCluster, calls: Calls, plan: SpacePlan) {
    this.#cluster = cluster;
    this.#calls = calls;
    this.#random = cluster.world.randomFor('bulk clients');
    this.#plan = plan;
    cluster.world.checker.watch({
      writeIssued: (_node, write) => {
        if ('logs' in write) for (const { data } of write.logs) this.#note(this.#logged, data);
      },
      completed: ({ kind }, result) => {
        if (!result.startsWith('ERR_NO_SPACE') || (kind !== 'apply' && kind !== 'bulk')) return;
        if (!result.includes('not-applied')) this.#violated(`a command failed with ${result}`);
      },
    });
  }

  /** Writes until the fault phase ends. */
  start(savedBytes = 0): void {
    const { clients, commandBytes } = this.#plan;
    const { diskBytes } = this.#cluster.world.profile;
    this.#cluster.later(TICK_MS, () => {
      // What was not sent in a pause follows it as a burst.
      let bytes = Math.min(savedBytes + (diskBytes * TICK_MS) / FILL_MS, clients * commandBytes);
      for (let left = this.#idleClients(); left > 0 && bytes > 0; left -= 1) bytes -= this.#write();
      this.start(bytes);
    });
  }

  /** Deletes some of the leader's large values. Returns true if it has none. */
  deleteSome(): boolean {
    const fsm = this.#cluster.newestLeader()?.fsm;
    if (!fsm) return false;
    const keys = Array.from({ length: this.#keys }, (_, i) => `bulk${i}`);
    const stored = keys.filter((key) => fsm.get(key) !== null);
    if (this.#idleClients() < this.#plan.clients) return false;
    for (const key of stored) this.#send(`delete ${key}`);
    return stored.length === 0;
  }

  /** Sends a command that frees no space, and calls `done` if it is applied. */
  probe(done: () => void): void {
    if (this.#idleClients() > 0) this.#send('set probe 1', '', done);
  }

  #idleClients(): number {
    const process = this.#cluster.newestLeader()?.process;
    return process ? this.#plan.clients - this.#calls.countPending('bulk', process) : 0;
  }

  /** Sends one command, and returns the size of its value. */
  #write(): number {
    const { load, commandBytes } = this.#plan;
    if (this.#random.next() < DELETE_PROBABILITY) {
      this.#send(`delete bulk${randomInteger(this.#random, 0, this.#keys)}`);
      return 0;
    }
    const key = load === 'grows' ? this.#keys : randomInteger(this.#random, 1, REWRITTEN_KEYS) - 1;
    this.#keys = Math.max(this.#keys, key + 1);
    const sizeBytes = randomInteger(this.#random, commandBytes / 4, commandBytes);
    this.#send(`set bulk${key}`, '.'.repeat(sizeBytes));
    return sizeBytes;
  }

  #send(operation: string, padding = '', done = (): void => {}): void {
    const node = this.#cluster.newestLeader();
    this.#commands += 1;
    const command = utf8(`${operation} b${this.#commands}${padding}`);
    node?.process?.deliver(0, () => {
      if (node.raft === null || node.hasStopped) return;
      const future = node.raft.apply(command.slice());
      const describe = (): string => `${future.outcome()} at ${future.index()}`;
      const ended = (error: Error | null): void => {
        node.world.checker.outcome(node, command, future.outcome(), future.index());
        if (error === null) return done();
        if (!hasCode(error, 'ERR_NO_SPACE')) return;
        this.refusals += 1;
        this.#note(this.#refused, command);
      };
      this.#calls.track(node, 'bulk', future, { describe, ended });
    });
  }

  #note(names: Set<string>, data: Uint8Array | null): void {
    const name = nameOf(data);
    names.add(name);
    if (this.#logged.has(name) && this.#refused.has(name)) {
      this.#violated(`${name} was refused, but is in a log`);
    }
  }

  #violated(message: string): void {
    this.#cluster.world.checker.violated('refused-commands-never-appear', message);
  }
}
