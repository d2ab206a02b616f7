import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freeAddress } from '../../processes/cluster/ports.ts';
import type { Order, Status, WorkerOptions } from './worker.ts';

const PROGRAM = fileURLToPath(new URL('./worker.js', import.meta.url));
const IDS = ['a', 'b', 'c'];

/** A replica in a process of its own. It takes one order at a time. */
export class Worker {
  readonly #options: Omit<WorkerOptions, 'keys'>;
  #process: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | null = null;

  constructor(options: Omit<WorkerOptions, 'keys'>) {
    this.#options = options;
  }

  /** Resolves when the replica has `keys` keys, and is up to date. */
  start(keys = 0): Promise<Status> {
    const child = fork(PROGRAM, [JSON.stringify({ ...this.#options, keys })]);
    this.#process = { child, exited: once(child, 'exit') };
    return this.#answer();
  }

  ask(order: Order): Promise<Status> {
    this.#process?.child.send(order);
    return this.#answer();
  }

  async kill(): Promise<void> {
    this.#process?.child.kill('SIGKILL');
    await this.#process?.exited;
  }

  async #answer(): Promise<Status> {
    if (this.#process === null) throw new Error('expected a worker that was started');
    const { child, exited } = this.#process;
    const [status] = await Promise.race([once(child, 'message'), exited.then(() => [])]);
    if (status === undefined) throw new Error(`a replica of ${this.#options.build} has ended`);
    return status;
  }
}

/** Three replicas of one build, with the default options. */
export interface Workers {
  readonly all: readonly Worker[];
  close(): Promise<void>;
}

/** Makes the workers of a cluster, without starting them. */
export async function newWorkers(build: string): Promise<Workers> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-bench-'));
  const peers: Record<string, string> = {};
  for (const id of IDS) peers[id] = await freeAddress();
  const all = IDS.map((id) => new Worker({ build, id, peers, data: join(directory, id) }));
  return {
    all,
    async close() {
      await Promise.all(all.map((worker) => worker.kill()));
      await rm(directory, { recursive: true });
    },
  };
}

/** Gives all workers an order at the same time. */
export function askAll(workers: readonly Worker[], order: Order): Promise<Status[]> {
  return Promise.all(workers.map((worker) => worker.ask(order)));
}
