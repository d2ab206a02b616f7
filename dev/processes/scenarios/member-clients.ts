import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import {
  checkLinearizable,
  type KeyValueInput,
  type KeyValueOperation,
  keyValueModel,
} from '../../../testing/check/index.ts';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { outputOf } from '../faults/clients.ts';

const TIMEOUT_MS = 2000;
const PAUSE_MS = 10;
/** Keeps each value short, and its history cheap to check. */
const WRITES_PER_KEY = 30;
const CLIENTS = ['append', 'append', 'append', 'get', 'get'] as const;

type Servers = Pick<ProcessCluster, 'running' | 'request'>;

/**
 * Gives a write in doubt the result that the final state implies, or drops it if it never happened.
 * Both make the check stricter, and spare it from trying every order of such writes.
 */
function settle(operation: KeyValueOperation, values: ReadonlyMap<string, string>) {
  const { input, result } = operation;
  if (result !== null || input.op !== 'append') return operation;
  const tokens = values.get(input.key)?.split(/(?<=;)/) ?? [];
  const output = tokens.slice(0, tokens.indexOf(input.value) + 1).join('');
  return output === '' ? [] : { ...operation, result: { at: performance.now(), output } };
}

/** Clients that stay with one `--cluster` peer each, whatever its role, and append unique tokens. */
export class MemberClients {
  readonly history: KeyValueOperation[] = [];
  /** The outcome that was reported for each token. */
  readonly outcomes = new Map<string, unknown>();
  readonly #cluster: Servers;
  /** How many operations of each kind have succeeded on each server. */
  readonly #successes = new Map<string, number>();
  #loops: Promise<void>[] = [];
  #writes = 0;
  #isStopped = false;

  constructor(cluster: Servers) {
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

  /** Checks the history, and each write's reported outcome, against the final state. */
  expectLinearizable(values: ReadonlyMap<string, string>): void {
    const stored = [...values.values()].join('').split(/(?<=;)/);
    const isStored = new Set(stored);
    expect(stored).toHaveLength(isStored.size);
    expect(this.tokens('applied').filter((token) => !isStored.has(token))).toEqual([]);
    expect(this.tokens('not-applied').filter((token) => isStored.has(token))).toEqual([]);
    const history = this.history.flatMap((operation) => settle(operation, values));
    expect(checkLinearizable(history, keyValueModel)).toEqual({
      result: 'linearizable',
      message: '',
    });
    const counts = (['applied', 'not-applied', 'unknown'] as const).map(
      (outcome) => `${this.tokens(outcome).length} ${outcome}`,
    );
    console.log(`Checked ${history.length} operations. Writes: ${counts.join(', ')}.`);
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
