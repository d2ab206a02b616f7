import type { Log } from '../../raft/ports/log.ts';
import type { TypedStateMachine } from '../../raft/typed/typed-fsm.ts';
import { type ClockItem, ClusterClock, type Tick } from '../time/cluster-clock.ts';
import type { TimedMachine } from '../time/ticker.ts';

/** The name of the state machine that has the locks. */
export const LOCKS = 'quorate/locks';

/** A change of a {@link LockTable}. Times are in milliseconds. */
export type LockCommand =
  /**
   * Gives the token of the lock, `null` if somebody has it, or `'done'` if its job was finished.
   * `cluster` is the ID of the cluster.
   */
  | { readonly acquire: string; readonly ttlMs: number; readonly cluster: string }
  /** True if the lock still has this token, and goes on. */
  | { readonly renew: string; readonly token: number; readonly ttlMs: number }
  | { readonly release: string; readonly token: number }
  /** Remembers for so long that the job is done. `time` is for {@link LockTable.jobTime}. */
  | {
      readonly finish: string;
      readonly token: number;
      readonly keepMs: number;
      readonly time: Tick;
    }
  | Tick;

interface HeldLock {
  readonly token: number;
  readonly endsMs: number;
}

/** An item of a snapshot: what belongs to the whole table, a lock, or a job that is done. */
type LockItem =
  | (ClockItem & {
      readonly cluster: string;
      readonly tokenBase: number;
      readonly jobTime: ClockItem;
    })
  | (HeldLock & { readonly name: string })
  | { readonly done: string; readonly endsMs: number };

/** More than the index of any entry. */
const MAX_ENTRIES = 2 ** 32;

/** Locks that end by themselves, and jobs that are done. */
export class LockTable implements TypedStateMachine<LockCommand, unknown, LockItem>, TimedMachine {
  readonly time = new ClusterClock();
  /**
   * The time by which finished jobs are forgotten. It is counted from one finished job to the next,
   * so that nothing has to be written in between.
   */
  readonly jobTime = new ClusterClock(Number.POSITIVE_INFINITY);
  readonly #locks = new Map<string, HeldLock>();
  /** Locks whose job is done, and when that may be forgotten. */
  readonly #done = new Map<string, number>();
  /** The cluster that gave the last token. */
  #cluster = '';
  /** All its tokens are above this. */
  #tokenBase = 0;
  /** Callers that wait for a lock to be free, by its name. */
  readonly #waiting = new Map<string, Set<() => void>>();

  /** True while somebody has a lock. */
  get hasDeadlines(): boolean {
    return this.#locks.size > 0;
  }

  /** Calls `run` once when the lock is free, at once if it is. Returns how to stop waiting. */
  whenFree(name: string, run: () => void): () => void {
    if (!this.#locks.has(name)) {
      run();
      return () => {};
    }
    const waiting = this.#waiting.get(name) ?? new Set();
    this.#waiting.set(name, waiting.add(run));
    return () => void waiting.delete(run);
  }

  apply(command: LockCommand, { index }: Pick<Log, 'index'>): unknown {
    if ('acquire' in command) return this.#acquire(command, index);
    if ('tick' in command) return this.#tick(command);
    if ('finish' in command) return this.#finish(command);
    const name = 'renew' in command ? command.renew : command.release;
    const isHeld = this.#locks.get(name)?.token === command.token;
    if (isHeld && 'renew' in command) this.#hold(name, command.token, command.ttlMs);
    else if (isHeld) this.#free(name);
    return isHeld;
  }

  snapshot(): LockItem[] {
    const whole = {
      ...this.time.snapshot(),
      cluster: this.#cluster,
      tokenBase: this.#tokenBase,
      jobTime: this.jobTime.snapshot(),
    };
    const locks = Array.from(this.#locks, ([name, lock]) => ({ name, ...lock }));
    return [whole, ...locks, ...Array.from(this.#done, ([done, endsMs]) => ({ done, endsMs }))];
  }

  async restore(items: AsyncIterable<LockItem>): Promise<void> {
    const names = [...this.#locks.keys()];
    this.#locks.clear();
    this.#done.clear();
    for await (const item of items) {
      if ('done' in item) this.#done.set(item.done, item.endsMs);
      else if ('name' in item) {
        this.#locks.set(item.name, { token: item.token, endsMs: item.endsMs });
      } else {
        this.time.restore(item);
        this.jobTime.restore(item.jobTime);
        this.#cluster = item.cluster;
        this.#tokenBase = item.tokenBase;
      }
    }
    for (const name of names) if (!this.#locks.has(name)) this.#wake(name);
  }

  #acquire(
    { acquire: name, ttlMs, cluster }: Extract<LockCommand, { acquire: string }>,
    index: number,
  ): number | 'done' | null {
    if (this.#done.has(name)) return 'done';
    if (this.#locks.has(name)) return null;
    // This state may be that of a backup, and the log of its new cluster shorter.
    if (this.#cluster !== '' && this.#cluster !== cluster) this.#tokenBase += MAX_ENTRIES;
    this.#cluster = cluster;
    const token = this.#tokenBase + index;
    this.#hold(name, token, ttlMs);
    return token;
  }

  #finish(command: Extract<LockCommand, { finish: string }>): boolean {
    const { finish: name, token, keepMs, time } = command;
    if (this.#locks.get(name)?.token !== token) return false;
    this.jobTime.apply(time);
    const nowMs = this.jobTime.timeMs;
    for (const [old, endsMs] of this.#done) if (endsMs <= nowMs) this.#done.delete(old);
    this.#done.set(name, nowMs + keepMs);
    return true;
  }

  #hold(name: string, token: number, ttlMs: number): void {
    this.#locks.set(name, { token, endsMs: this.time.endOf(ttlMs) });
  }

  #tick(tick: Tick): void {
    this.time.apply(tick);
    for (const [name, { endsMs }] of this.#locks) if (endsMs <= this.time.timeMs) this.#free(name);
  }

  #free(name: string): void {
    this.#locks.delete(name);
    this.#wake(name);
  }

  #wake(name: string): void {
    const waiting = this.#waiting.get(name) ?? [];
    this.#waiting.delete(name);
    for (const run of waiting) run();
  }
}
