import { concatBytes, utf8, utf8ToString } from '../../../internal/bytes.ts';
import type { DurableFSM, Position } from '../../../raft/ports/durable-fsm.ts';
import type { Log, MaybePromise } from '../../../raft/ports/log.ts';
import type { DurableMachine } from '../../../raft/typed/durable-machine.ts';

/** The methods of a durable state machine, and `read` for each item of a snapshot. */
export type Step = 'position' | 'applyBatch' | 'sync' | 'snapshot' | 'read' | 'stage' | 'swap';

/** The step waits for it, and fails if it throws. It may call `crash` or `powerCut`. */
export type StepHook = (step: Step, moment: 'before' | 'after') => MaybePromise<void>;

/** What a transaction or a swap leaves. It never changes. */
export interface DatabaseState<Item> {
  readonly items: readonly Item[];
  readonly position: Position | null;
}

/** The items of a read transaction. */
export interface ReadTransaction<Item> extends AsyncIterable<Item> {
  release(): void;
}

/** How one process uses the database. After a crash of that process, every step throws. */
export interface Connection<Item> {
  position(): Promise<Position | null>;
  /** One transaction. Answers each item with the length of the list after it. */
  append(items: readonly Item[], position: Position): Promise<number[]>;
  sync(): Promise<void>;
  snapshot(): Promise<ReadTransaction<Item>>;
  stage(items: AsyncIterable<Item> | Iterable<Item>): Promise<void>;
  swap(position: Position): Promise<void>;
}

/** What ends with a process. */
class Process<Item> {
  staged: readonly Item[] | null = null;
  openSnapshots = 0;
  syncs = 0;
}

/**
 * A database in memory that holds a list of commands, and outlives the nodes that use it. A power
 * cut takes some last transactions and swaps that were not synced. A step throws if the node breaks
 * the contract of `DurableFSM`, and `misuses` keeps the reason.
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

  /** What every power cut leaves. */
  get synced(): DatabaseState<Item> {
    return this.#synced;
  }

  /** How many transactions and swaps a power cut can take. */
  get unsyncedCount(): number {
    return this.#unsynced.length;
  }

  /** The read transactions that the running process has not released. */
  get openSnapshots(): number {
    return this.#process.openSnapshots;
  }

  /** Ends the process: its connections fail from now on, and what it has staged is lost. */
  crash(): void {
    this.#process = new Process();
  }

  /** Crashes, and keeps only the first `kept` of the transactions and swaps that are not synced. */
  powerCut(kept = 0): void {
    this.crash();
    this.#synced = this.#unsynced.slice(0, kept).at(-1) ?? this.#synced;
    this.#unsynced = [];
  }

  /** Another database with the present state, all of it synced. It has no hook. */
  copy(): SimulatedDatabase<Item> {
    return new SimulatedDatabase(this.state);
  }

  /** A connection of the running process. */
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
          const staged: Item[] = [];
          for await (const item of items) staged.push(item);
          process.staged = staged;
        }),
      swap: (position) => this.#step(process, 'swap', () => this.#swap(process, position)),
    };
  }

  /** A new state machine on it: commands and items are the same, and responses count them. */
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

  /** Like {@link machine}, for commands that are text. A snapshot has a line for each. */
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
      if (process !== this.#process) throw new Error('the process of the database has crashed');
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
    if (items.length === 0) this.#refuse('applyBatch() got no command');
    this.#unsynced.push({ items: [...before, ...items], position });
    return items.map((_, at) => before.length + at + 1);
  }

  /** Covers only what was there when it was called. */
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
      if (!isOpen) this.#refuse('a snapshot was read after its release');
      return this.#step(process, 'read', () => item);
    };
    return {
      async *[Symbol.asyncIterator]() {
        for (const item of items) yield await read(item);
      },
      release: () => {
        if (!isOpen) this.#refuse('a snapshot was released twice');
        isOpen = false;
        process.openSnapshots -= 1;
      },
    };
  }

  #swap(process: Process<Item>, position: Position): void {
    if (process.staged === null) this.#refuse('swap() was called with nothing staged');
    if (process.openSnapshots > 0) this.#refuse('swap() was called while a snapshot was open');
    if (process.syncs > 0) this.#refuse('swap() was called during sync()');
    this.#unsynced.push({ items: process.staged, position });
    process.staged = null;
  }

  #refuse(misuse: string): never {
    this.misuses.push(misuse);
    throw new Error(misuse);
  }
}

async function* linesOf(reader: AsyncIterable<Uint8Array>): AsyncGenerator<string, void> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of reader) chunks.push(chunk);
  const lines = utf8ToString(concatBytes(chunks)).split('\n');
  if (lines.pop() !== '') throw new Error('the snapshot ends within a line');
  for (const line of lines) yield String(JSON.parse(line));
}
