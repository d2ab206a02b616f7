import { concatBytes, utf8, utf8ToString } from '../../../internal/bytes.ts';
import type { DurableFSM, Position } from '../../../raft/ports/durable-fsm.ts';
import type { Log, MaybePromise } from '../../../raft/ports/log.ts';
import type { DurableMachine } from '../../../raft/typed/durable-machine.ts';

/** The methods of a durable state machine, and `read` for each item of a snapshot. */
export type Step = 'position' | 'applyBatch' | 'sync' | 'snapshot' | 'read' | 'stage' | 'swap';

/**
 * Awaited before and after each step; throwing fails the step. May simulate a crash or power loss.
 */
export type StepHook = (step: Step, moment: 'before' | 'after') => MaybePromise<void>;

/** The immutable state after a transaction or swap. */
export interface DatabaseState<Item> {
  readonly items: readonly Item[];
  readonly position: Position | null;
}

/** The items of a read transaction. */
export interface ReadTransaction<Item> extends AsyncIterable<Item> {
  release(): void;
}

/** One process's connection. Every method throws once that process has crashed. */
export interface Connection<Item> {
  position(): Promise<Position | null>;
  /** Appends in one transaction. Returns the list's length after each item. */
  append(items: readonly Item[], position: Position): Promise<number[]>;
  sync(): Promise<void>;
  snapshot(): Promise<ReadTransaction<Item>>;
  stage(items: AsyncIterable<Item> | Iterable<Item>): Promise<void>;
  swap(position: Position): Promise<void>;
}

/** State that is lost when the process exits. */
class Process<Item> {
  staged: readonly Item[] | null = null;
  openSnapshots = 0;
  syncs = 0;
}

/**
 * An in-memory database that holds a list of commands and outlives the nodes that use it. A power
 * loss discards a suffix of the unsynced transactions and swaps. If a node violates the
 * `DurableFSM` contract, the step throws and the reason is recorded in `misuses`.
 */
export class SimulatedDatabase<Item = string> {
  hook: StepHook = () => {};
  /** The steps that took effect, in order, without `read`. */
  readonly steps: Step[] = [];
  readonly misuses: string[] = [];
  #synced: DatabaseState<Item>;
  #unsynced: DatabaseState<Item>[] = [];
  #process = new Process<Item>();

  constructor(state: DatabaseState<Item> = { items: [], position: null }) {
    this.#synced = state;
  }

  get state(): DatabaseState<Item> {
    return this.#unsynced.at(-1) ?? this.#synced;
  }

  get items(): readonly Item[] {
    return this.state.items;
  }

  get position(): Position | null {
    return this.state.position;
  }

  /** The state that survives any power loss. */
  get synced(): DatabaseState<Item> {
    return this.#synced;
  }

  /** The number of transactions and swaps that a power loss can discard. */
  get unsyncedCount(): number {
    return this.#unsynced.length;
  }

  /** The read transactions that the running process has not released. */
  get openSnapshots(): number {
    return this.#process.openSnapshots;
  }

  /** Simulates a process crash: open connections fail, and staged data is lost. */
  crash(): void {
    this.#process = new Process();
  }

  /** Crashes, and keeps only the first `kept` unsynced transactions and swaps. */
  losePower(kept = 0): void {
    this.crash();
    this.#synced = this.#unsynced.slice(0, kept).at(-1) ?? this.#synced;
    this.#unsynced = [];
  }

  /** Returns a fully synced copy of the current state, without the hook. */
  copy(): SimulatedDatabase<Item> {
    return new SimulatedDatabase(this.state);
  }

  /** Opens a connection for the current process. */
  connect(): Connection<Item> {
    const process = this.#process;
    return {
      position: () => this.#step(process, 'position', () => this.position),
      append: (items, position) =>
        this.#step(process, 'applyBatch', () => this.#append(items, position)),
      sync: () => this.#sync(process),
      snapshot: () => this.#snapshot(process),
      stage: (items) =>
        this.#step(process, 'stage', async () => {
          process.staged = null;
          const staged = await Array.fromAsync(items);
          process.staged = staged;
        }),
      swap: (position) => this.#step(process, 'swap', () => this.#swap(process, position)),
    };
  }

  /** Creates a state machine that stores each command as an item and returns the item count. */
  machine(): DurableMachine<Item, number, Item> {
    const { append, ...methods } = this.connect();
    return {
      ...methods,
      applyBatch: (logs, position) =>
        append(
          logs.map(({ command }) => command),
          position,
        ),
    };
  }

  /** Like {@link machine}, for text commands. Snapshots have one line per command. */
  fsm(this: SimulatedDatabase<string>): DurableFSM {
    const { append, snapshot, stage, ...methods } = this.connect();
    const textOf = ({ data }: Log): string => utf8ToString(data ?? new Uint8Array());
    return {
      ...methods,
      applyBatch: (logs, position) => append(logs.map(textOf), position),
      async snapshot() {
        const items = await snapshot();
        return {
          async persist(sink) {
            for await (const item of items) await sink.write(utf8(`${JSON.stringify(item)}\n`));
          },
          release: () => items.release(),
        };
      },
      stage: (reader) => stage(linesOf(reader)),
    };
  }

  async #step<T>(process: Process<Item>, step: Step, work: () => MaybePromise<T>): Promise<T> {
    const expectAlive = (): void => {
      if (process !== this.#process) throw new Error('the database process has crashed');
    };
    expectAlive();
    await this.hook(step, 'before');
    expectAlive();
    const result = await work();
    expectAlive();
    if (step !== 'read') this.steps.push(step);
    await this.hook(step, 'after');
    expectAlive();
    return result;
  }

  #append(items: readonly Item[], position: Position): number[] {
    const before = this.items;
    if (items.length === 0) this.#reportMisuse('applyBatch() was called with no commands');
    this.#unsynced.push({ items: [...before, ...items], position });
    return items.map((_, at) => before.length + at + 1);
  }

  /** Syncs only the changes made before the call. */
  async #sync(process: Process<Item>): Promise<void> {
    const { state } = this;
    process.syncs += 1;
    try {
      await this.#step(process, 'sync', () => {
        const covered = this.#unsynced.splice(0, this.#unsynced.indexOf(state) + 1);
        this.#synced = covered.at(-1) ?? this.#synced;
      });
    } finally {
      process.syncs -= 1;
    }
  }

  async #snapshot(process: Process<Item>): Promise<ReadTransaction<Item>> {
    const items = await this.#step(process, 'snapshot', () => this.items);
    let isOpen = true;
    process.openSnapshots += 1;
    const read = (item: Item): Promise<Item> => {
      if (!isOpen) this.#reportMisuse('a snapshot was read after its release');
      return this.#step(process, 'read', () => item);
    };
    return {
      async *[Symbol.asyncIterator]() {
        for (const item of items) yield await read(item);
      },
      release: () => {
        if (!isOpen) this.#reportMisuse('a snapshot was released twice');
        isOpen = false;
        process.openSnapshots -= 1;
      },
    };
  }

  #swap(process: Process<Item>, position: Position): void {
    if (process.staged === null) this.#reportMisuse('swap() was called with nothing staged');
    if (process.openSnapshots > 0)
      this.#reportMisuse('swap() was called while a snapshot was open');
    if (process.syncs > 0) this.#reportMisuse('swap() was called during sync()');
    this.#unsynced.push({ items: process.staged, position });
    process.staged = null;
  }

  #reportMisuse(misuse: string): never {
    this.misuses.push(misuse);
    throw new Error(misuse);
  }
}

async function* linesOf(reader: AsyncIterable<Uint8Array>): AsyncGenerator<string, void> {
  const chunks = await Array.fromAsync(reader);
  const lines = utf8ToString(concatBytes(chunks)).split('\n');
  if (lines.pop() !== '') throw new Error('the snapshot is truncated mid-line');
  for (const line of lines) yield String(JSON.parse(line));
}
