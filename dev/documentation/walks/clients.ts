import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../../processes/cluster/wait.ts';
import type { Pod } from './pod.ts';
import type { StatefulSet } from './stateful-set.ts';

const CLIENTS = 2;
const PAUSE_MS = 50;
/** After so long without an answer, a client tries the next pod. */
const PATIENCE_MS = 3000;

/** Write new keys through the pods that are ready, in turn, as through a Service. */
export class Clients {
  /** The keys, each with the pod that has acknowledged it. */
  readonly acknowledged = new Map<string, Pod>();
  /** From the first try of a write until it was acknowledged. */
  longestWaitMs = 0;
  readonly #set: StatefulSet;
  readonly #running: Promise<unknown>;
  /** How many writes each client has finished. */
  readonly #done = Array.from({ length: CLIENTS }, () => 0);
  #isStopped = false;
  #keys = 0;
  #tries = 0;

  constructor(set: StatefulSet) {
    this.#set = set;
    this.#running = Promise.all(this.#done.map((_, client) => this.#run(client)));
  }

  /** Resolves when the writes under way, and one more of each client, are acknowledged. */
  async goOn(): Promise<void> {
    const goals = this.#done.map((count) => count + 2);
    const reached = async () => goals.every((goal, client) => (this.#done[client] ?? 0) >= goal);
    await waitFor('writes to go on', reached, 60_000);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(client: number): Promise<void> {
    while (!this.#isStopped) {
      this.#keys += 1;
      const [key, startMs] = [`/${this.#keys}`, performance.now()];
      while (!this.#isStopped && !(await this.#put(key))) await sleep(PAUSE_MS);
      this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - startMs);
      this.#done[client] = (this.#done[client] ?? 0) + 1;
      await sleep(PAUSE_MS);
    }
  }

  async #put(key: string): Promise<boolean> {
    const ready = [...this.#set.pods.values()].filter((pod) => pod.isReady);
    this.#tries += 1;
    const pod = ready[this.#tries % ready.length];
    if (pod === undefined) return false;
    const request = { method: 'PUT', body: '1', signal: AbortSignal.timeout(PATIENCE_MS) };
    try {
      const answer = await fetch(`http://${pod.ip}:8000${key}`, request);
      await answer.text();
      if (answer.ok) this.acknowledged.set(key, pod);
      return answer.ok;
    } catch {
      return false;
    }
  }
}
