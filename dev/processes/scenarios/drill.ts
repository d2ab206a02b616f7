import { rm } from 'node:fs/promises';
import { expect, onTestFinished } from 'vitest';
import { quorate } from '../../fixtures/admin/admin-cluster.ts';
import { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { keysOf } from '../cluster/writers.ts';
import type { ReplicaSettings } from '../peer/replica.ts';

export const NAMES = ['a', 'b', 'c'];

/** An incident drill: three replica processes, a client, and the CLI. */
export class Drill {
  readonly cluster: ProcessCluster;
  /** Flags added to every CLI invocation. */
  readonly flags: string[] = [];
  readonly #acknowledged: string[] = [];

  private constructor(cluster: ProcessCluster) {
    this.cluster = cluster;
  }

  /** Starts the replicas and writes a few keys. The replicas stop when the test finishes. */
  static async start(settings: Readonly<Record<string, ReplicaSettings>> = {}): Promise<Drill> {
    const drill = new Drill(await ProcessCluster.make(NAMES.map((id) => ({ id, kind: 'ts' }))));
    onTestFinished(() => drill.cluster.close());
    await Promise.all(NAMES.map((name) => drill.restart(name, settings[name])));
    await drill.cluster.request('a', 'init');
    await drill.write(3);
    return drill;
  }

  address(name: string): string {
    return this.cluster.node(name).address;
  }

  data(name: string): string {
    return this.cluster.node(name).directory;
  }

  /** Gracefully stops a server if it is running, then starts it with these settings. */
  async restart(name: string, settings: ReplicaSettings = {}): Promise<void> {
    await this.cluster.stop(name, 'SIGTERM');
    // Drills inject faults into a follower, so the leader must be predictable.
    this.cluster.configure(name, { priority: name === 'a' ? 1 : 0, ...settings });
    await this.cluster.start(name);
  }

  /** Kills a server, and deletes its data. */
  async loseDisk(name: string): Promise<void> {
    await this.cluster.stop(name);
    await rm(this.data(name), { recursive: true });
  }

  /** Waits until the leader refuses a server that has lost its data, then removes the member. */
  async removeEmptyVoter(name: string): Promise<void> {
    await this.waitForStatus(/is a voter, but has no data/);
    const outcome = await this.quorate('members', 'remove', this.address('a'), name, '--yes');
    expect(outcome.code, outcome.text).toBe(0);
  }

  /** Writes one key through server a, retrying until it is acknowledged. */
  async put(key: string, padding = 0): Promise<void> {
    const write = () => this.cluster.request('a', 'write', { key, padding });
    await waitFor(`a to write ${key}`, async () => (await write())['isApplied'] === true);
    this.#acknowledged.push(key);
  }

  /** Writes `count` new keys concurrently. */
  async write(count: number, paddingBytes = 0): Promise<void> {
    const first = this.#acknowledged.length;
    const keys = Array.from({ length: count }, (_, at) => `key ${first + at}`);
    await Promise.all(keys.map((key) => this.put(key, paddingBytes)));
  }

  /** Runs the CLI and returns its exit code and combined output. */
  async quorate(...args: readonly string[]): Promise<{ code: number; text: string }> {
    const { code, out, err } = await quorate(...args, ...this.flags);
    return { code, text: `${out}\n${err}` };
  }

  /** Waits for the `status` output to match, and returns it with whitespace collapsed. */
  waitForStatus(expected: RegExp, target = this.address('a')): Promise<string> {
    return waitFor(`status to match ${expected}`, async () => {
      const { text } = await this.quorate('status', target);
      const flat = text.replaceAll(/\s+/g, ' ');
      if (!expected.test(flat)) throw new Error(`last output:\n${text}`);
      return flat;
    });
  }

  /** Waits for a healthy, writable cluster. Returns acknowledged keys missing from any replica. */
  async lostKeys(): Promise<string[]> {
    await this.write(1);
    await this.waitForStatus(/^HEALTHY (?!.*do:)/);
    const all = await Promise.all(NAMES.map((name) => keysOf(this.cluster, name)));
    return this.#acknowledged.filter((key) => all.some((keys) => !keys.includes(key)));
  }
}
