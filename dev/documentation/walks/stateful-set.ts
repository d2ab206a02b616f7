import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Network } from './network.ts';
import { Pod } from './pod.ts';

/** Only ends a walk that hangs. */
const READY_LIMIT_MS = 90_000;

/** A variable of a container, as a manifest has it. */
export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { readonly secretKeyRef?: { readonly name: string; readonly key: string } };
}

/** Does to processes what a StatefulSet with `podManagementPolicy: Parallel` does to pods. */
export class StatefulSet {
  readonly pods = new Map<string, Pod>();
  env: readonly Variable[] = [];
  readonly #network: Network;
  readonly #directory: string;
  /** Disks that go when their pod has ended. */
  readonly #deletedDisks = new Set<string>();

  constructor(network: Network, directory: string) {
    this.#network = network;
    this.#directory = directory;
  }

  async scale(replicas: number): Promise<void> {
    const names = Array.from({ length: replicas }, (_, number) => `cfg-${number}`);
    const others = [...this.pods.keys()].filter((name) => !names.includes(name));
    await Promise.all(others.map((name) => this.end(name, 'SIGTERM')));
    for (const name of names) if (!this.pods.has(name)) this.#start(name);
  }

  /** Replaces each pod, the last one first, and waits each time until all are ready. */
  async roll(): Promise<void> {
    for (const name of [...this.pods.keys()].sort().reverse()) {
      await this.replace(name);
      await this.ready();
    }
  }

  async replace(name: string): Promise<void> {
    await this.end(name, 'SIGTERM');
    this.#start(name);
  }

  async end(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.pod(name).end(signal);
    this.pods.delete(name);
    if (this.#deletedDisks.delete(`data-${name}`)) this.deleteDisk(`data-${name}`);
  }

  deleteDisk(disk: string): void {
    if (this.pods.has(disk.replace('data-', ''))) this.#deletedDisks.add(disk);
    else rmSync(join(this.#directory, disk), { recursive: true, force: true });
  }

  pod(name: string): Pod {
    const pod = this.pods.get(name);
    if (pod === undefined) throw new Error(`expected a pod that runs, got ${name}`);
    return pod;
  }

  /** Resolves when all pods are ready. Kubernetes would restart one that ends; here it is a fault. */
  async ready(): Promise<void> {
    const endMs = performance.now() + READY_LIMIT_MS;
    for (;;) {
      const pods = [...this.pods.values()];
      const crashed = pods.find((pod) => pod.hasCrashed);
      if (crashed !== undefined) throw new Error(`${crashed.name} has ended by itself`);
      const late = pods.find((pod) => !pod.isReady);
      if (late === undefined) return;
      if (performance.now() > endMs) throw new Error(`${late.name} does not become ready`);
      await sleep(20);
    }
  }

  #start(name: string): void {
    mkdirSync(join(this.#directory, `data-${name}`), { recursive: true });
    const pod = new Pod(name, this.#network.add(name), this.#directory);
    const read = ({ value, valueFrom }: Variable) => {
      const secret = valueFrom?.secretKeyRef;
      if (secret === undefined) return value ?? pod.ip;
      return readFileSync(join(this.#directory, secret.name, secret.key), 'utf8');
    };
    this.pods.set(name, pod);
    pod.start(Object.fromEntries(this.env.map((variable) => [variable.name, read(variable)])));
  }
}
