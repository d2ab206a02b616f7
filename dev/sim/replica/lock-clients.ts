import { type Random, randomInteger } from '../../../internal/random.ts';
import { LOCKS, LockTable } from '../../../replica/locks/lock-table.ts';
import { Locks } from '../../../replica/locks/locks.ts';
import type { ReplicaRunner } from '../../../replica/runner.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { ReplicaClients, RunningReplica } from './clients.ts';

/** Somebody works under a lock. */
interface Work {
  readonly name: string;
  readonly process: SimProcess;
  readonly signal: AbortSignal;
  readonly token: number;
}

/**
 * Clients on every replica that want the same locks. A resource that refuses a lower token than it
 * has seen is safe if tokens rise from holder to holder, and no two holders have the same one.
 */
export class LockClients implements ReplicaClients {
  readonly #random: Random;
  readonly #problems: string[] = [];
  /** The last one who got each lock. */
  readonly #last = new Map<string, Work>();
  /** Counts restored backups, which know nothing of the present holders. */
  #restores = 0;
  /** That count when a process last asked for a lock, by the names of both. */
  readonly #restoresWhenAsked = new Map<string, number>();
  /** How often a client got a lock. */
  grants = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** True while a client runs the job of `whileLeader`. */
  get isJobRunning(): boolean {
    const work = this.#last.get('job');
    return work?.process.isRunning === true && !work.signal.aborted;
  }

  opened({ node, process, machines }: RunningReplica): void {
    const { [LOCKS]: table } = machines;
    if (!(table instanceof LockTable)) throw new Error('expected the locks');
    const locks = new Locks({
      table,
      clock: process,
      apply: (command, timeout) => {
        if ('acquire' in command) {
          this.#restoresWhenAsked.set(`${process.name} ${command.acquire}`, this.#restores);
        }
        return node.apply(LOCKS, command, timeout);
      },
      clusterID: () => node.clusterID,
    });
    void node.stopped.then(() => locks.close());
    void this.#runJob(node, process, locks);
    void this.#takeTurns(node, process, locks);
  }

  restored(): void {
    this.#restores += 1;
  }

  act(): void {}

  judge(): readonly string[] {
    return this.#problems;
  }

  async #runJob(node: ReplicaRunner, process: SimProcess, locks: Locks): Promise<void> {
    while (node.isLive) {
      await locks.whileHeld('job', (signal, token) => {
        return this.#work({ name: 'job', process, signal, token }, 20_000);
      });
    }
  }

  async #takeTurns(node: ReplicaRunner, process: SimProcess, locks: Locks): Promise<void> {
    const name = 'turn';
    while (node.isLive) {
      await process.sleep(randomInteger(this.#random, 1, 1000));
      const ttl = randomInteger(this.#random, 1000, 2000);
      const lock = await locks.acquire(name, { ttl }).catch(() => null);
      if (lock === null) continue;
      const { signal, token } = lock;
      await this.#work({ name, process, signal, token }, randomInteger(this.#random, 1, 2000));
      await lock.release();
    }
  }

  async #work(work: Work, forMs: number): Promise<void> {
    const { name, process, signal, token } = work;
    const before = this.#last.get(name)?.token ?? 0;
    const restores = this.#restores;
    // A grant can arrive after a restore has removed it and another process has got the lock.
    if (this.#restoresWhenAsked.get(`${process.name} ${name}`) !== restores) return;
    this.grants += 1;
    if (token <= before) this.#problems.push(`${name}: token ${token} was given after ${before}`);
    this.#last.set(name, work);
    const endMs = process.monotonicMs() + forMs;
    while (!signal.aborted && process.monotonicMs() < endMs) {
      const last = this.#last.get(name);
      if (last !== work && restores === this.#restores) {
        this.#problems.push(`${name}: ${process.name} and ${last?.process.name} both have it`);
        return;
      }
      await process.sleep(randomInteger(this.#random, 1, 50));
    }
  }
}
