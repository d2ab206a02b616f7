import { setTimeout as sleep } from 'node:timers/promises';
import type { KeyValueInput, KeyValueOperation } from '../../../testing/check/index.ts';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { outputOf } from '../faults/clients.ts';

const TIMEOUT_MS = 2000;
const PAUSE_MS = 10;
/** Keeps each value short, and its history cheap to check. */
const WRITES_PER_KEY = 30;
const CLIENTS = ['append', 'append', 'append', 'get', 'get'] as const;

/** Clients that stay with one `--cluster` peer each, whatever its role, and append unique tokens. */
export class MemberClients {
  readonly history: KeyValueOperation[] = [];
  /** The outcome that was reported for each token. */
  readonly outcomes = new Map<string, unknown>();
  readonly #cluster: ProcessCluster;
  /** How many operations of each kind have succeeded on each server. */
  readonly #successes = new Map<string, number>();
  #loops: Promise<void>[] = [];
  #writes = 0;
  #isStopped = false;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  /** Starts clients on more servers. */
  start(ids: readonly string[]): void {
    this.#isStopped = false;
    this.#loops.push(...ids.flatMap((id) => CLIENTS.map((op) => this.#run(id, op))));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    this.#loops = [];
  }

  /** Waits until each of these servers has completed `count` more writes, and as many reads. */
  async waitForProgress(ids: readonly string[], count = 20): Promise<void> {
    const before = new Map(this.#successes);
    const gained = (name: string) => (this.#successes.get(name) ?? 0) - (before.get(name) ?? 0);
    const isDone = (id: string) => CLIENTS.every((op) => gained(`${id} ${op}`) >= count);
    await waitFor(`writes and reads on ${ids.join(', ')}`, async () => ids.every(isDone));
  }

  /** Returns the tokens that were reported with an outcome. */
  tokens(outcome: 'applied' | 'not-applied' | 'unknown'): string[] {
    return [...this.outcomes.keys()].filter((token) => this.outcomes.get(token) === outcome);
  }

  async #run(id: string, op: (typeof CLIENTS)[number]): Promise<void> {
    while (!this.#isStopped) {
      if (this.#cluster.running().includes(id)) {
        const key = `${Math.floor(this.#writes / WRITES_PER_KEY)}`;
        await this.#perform(id, op === 'get' ? { op, key } : { op, key, value: this.#newToken() });
      }
      await sleep(PAUSE_MS);
    }
  }

  #newToken(): string {
    this.#writes += 1;
    return `${this.#writes};`;
  }

  async #perform(id: string, input: KeyValueInput): Promise<void> {
    const calledAt = performance.now();
    const fields = { key: input.key, cmd: input, timeout: TIMEOUT_MS };
    const op = input.op === 'get' ? 'clusterGet' : 'clusterApply';
    const reply = await this.#cluster.request(id, op, fields).catch(() => null);
    const outcome = reply === null ? 'unknown' : (reply['outcome'] ?? 'applied');
    if (input.op === 'append') this.outcomes.set(input.value, outcome);
    if (reply !== null && outcome === 'applied') {
      const result = { at: performance.now(), output: outputOf(input, reply) };
      this.history.push({ input, calledAt, result });
      const name = `${id} ${input.op}`;
      this.#successes.set(name, (this.#successes.get(name) ?? 0) + 1);
    } else if (input.op === 'append' && outcome === 'unknown') {
      this.history.push({ input, calledAt, result: null });
    }
  }
}
