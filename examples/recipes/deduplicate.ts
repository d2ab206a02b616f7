/**
 * A counter whose commands are safe to retry, although it remembers only the latest ones.
 *
 * An ID alone is not enough, because a forgotten command would look new. So each command also says
 * how many had been applied before its first attempt, which tells whether it could be forgotten.
 */
import { randomUUID } from 'node:crypto';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AppliedLog, FSM, FSMSnapshot } from 'quorate';
import type { ClusterMember } from 'quorate/cluster';

/**
 * How many results are kept. It must exceed the commands that the whole cluster applies while one
 * is retried. Servers with different values diverge, so change it only through a new command.
 */
export const MAX_RESULTS = 10_000;
const MAX_ATTEMPTS = 5;
const RETRY_INTERVAL_MS = 100;

interface Add {
  readonly id: string;
  /** The number of commands that had been applied when this one was created, or any lower one. */
  readonly after: number;
  readonly amount: number;
}

interface Saved {
  readonly total: number;
  readonly applied: number;
  readonly results: [id: string, total: number][];
}

export class CounterFSM implements FSM {
  #total = 0;
  #applied = 0;
  /** Oldest first. The order decides what is forgotten, so a snapshot must keep it. */
  #results = new Map<string, number>();

  total(): number {
    return this.#total;
  }

  /** Creates a command. Call it once, and send the same bytes in every attempt. */
  newAdd(amount: number): Uint8Array {
    if (!Number.isSafeInteger(amount)) throw new RangeError(`expected an integer, got ${amount}`);
    const command: Add = { id: randomUUID(), after: this.#applied, amount };
    return Buffer.from(JSON.stringify(command));
  }

  /** Returns the total after the command's first application, or `expired` if it cannot tell. */
  apply(log: AppliedLog): number | 'expired' {
    const { id, after, amount }: Add = JSON.parse(new TextDecoder().decode(log.data));
    const earlier = this.#results.get(id);
    if (earlier !== undefined) return earlier;
    const forgotten = this.#applied - this.#results.size;
    // The second case is a command from before the restore of a backup.
    if (after < forgotten || after > this.#applied) return 'expired';

    this.#total += amount;
    this.#applied += 1;
    this.#results.set(id, this.#total);
    // Evict by count, because the servers' clocks differ.
    const [oldest = id] = this.#results.keys();
    if (this.#results.size > MAX_RESULTS) this.#results.delete(oldest);
    return this.#total;
  }

  snapshot(): FSMSnapshot {
    const saved: Saved = {
      total: this.#total,
      applied: this.#applied,
      results: [...this.#results],
    };
    return { persist: (sink) => sink.write(Buffer.from(JSON.stringify(saved))), release() {} };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const { total, applied, results } = (await json(reader)) as Saved;
    this.#total = total;
    this.#applied = applied;
    this.#results = new Map(results);
  }
}

/**
 * Adds `amount` exactly once, and returns the new total. If it throws, the amount is added once or
 * not at all, and calling it again could add it twice.
 */
export async function addOnce(
  cluster: Pick<ClusterMember, 'apply' | 'readIndex'>,
  fsm: CounterFSM,
  amount: number,
): Promise<number> {
  // On a server that lags far behind, the command would be expired from the start.
  await cluster.readIndex();
  const command = fsm.newAdd(amount);
  for (let attempt = 1; ; attempt += 1) {
    const future = cluster.apply(command);
    const error = await future.error();
    const response = future.response();
    if (typeof response === 'number') return response;
    // Even after ERR_NOT_APPLIED, an earlier attempt may have been applied.
    if (response === 'expired' || attempt === MAX_ATTEMPTS) {
      throw new Error('the amount may or may not have been added', { cause: error ?? response });
    }
    await sleep(RETRY_INTERVAL_MS);
  }
}

export default (): CounterFSM => new CounterFSM();
