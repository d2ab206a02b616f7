import { once, setMaxListeners } from 'node:events';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { silentLogger } from '../../../internal/log/logger.ts';

/** What a worker is told to do. It answers each order with a {@link Status}. */
export type Order =
  /** These begin work that goes on until `stop`. */
  | { readonly kind: 'turns'; readonly lock: string; readonly waiters: number }
  | { readonly kind: 'hold'; readonly locks: number }
  | { readonly kind: 'write' }
  | { readonly kind: 'watch'; readonly watches: number }
  | { readonly kind: 'stop' }
  | { readonly kind: 'fill'; readonly keys: number }
  | { readonly kind: 'snapshot' }
  | { readonly kind: 'status' };

/** What a worker has done so far. */
export interface Status {
  /** Turns at locks, and writes. */
  readonly operations: number;
  /** The index of the last committed entry. */
  readonly entries: number;
  readonly isLeader: boolean;
  readonly term: number;
  readonly atMs: number;
  /** From the call of `startReplica` until the map had the keys that it was to start with. */
  readonly startMs: number;
}

/** What a worker is started with, as JSON. */
export interface WorkerOptions {
  /** The checkout whose `dist/` is measured. */
  readonly build: string;
  readonly id: string;
  readonly peers: Record<string, string>;
  readonly data: string;
  /** How many keys its snapshot has. */
  readonly keys: number;
}

/** Calls at a time, where many locks or keys are made. */
const AT_ONCE = 1000;

const { build, keys, ...options }: WorkerOptions = JSON.parse(process.argv[2] ?? '');
const entry = pathToFileURL(join(build, 'dist/replica/index.js'));
// Only calls that earlier builds have, too, may be used here.
const library: typeof import('../../../replica/index.ts') = await import(entry.href);
const map = library.replicatedMap<string, object>();
const calledMs = performance.now();
const replica = await library.startReplica({ ...options, machine: map, logger: silentLogger });
while (map.size < keys) await sleep(1);
const startMs = performance.now() - calledMs;

let operations = 0;
let stopping = new AbortController();
let running: Promise<unknown>[] = [];

function begin(count: number, work: (signal: AbortSignal, at: number) => Promise<void>): void {
  setMaxListeners(0, stopping.signal);
  for (let at = 0; at < count; at += 1) running.push(work(stopping.signal, at));
}

function repeat(clients: number, operation: () => Promise<unknown>): void {
  begin(clients, async (signal) => {
    while (!signal.aborted) {
      await operation();
      operations += 1;
    }
  });
}

async function forEach(count: number, call: (at: number) => Promise<unknown>): Promise<void> {
  const client = async (_: unknown, first: number): Promise<void> => {
    for (let at = first; at < count; at += AT_ONCE) await call(at);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, client));
}

function write(at: number): Promise<unknown> {
  return replica.apply({ set: [`user/${at}`, { name: `User ${at}`, visits: at }] }, 0);
}

async function hold(name: string): Promise<void> {
  const lock = await replica.lock(name);
  begin(1, async (signal) => {
    await once(signal, 'abort');
    // A lock that is lost is no longer renewed, which would make the figure better.
    lock.signal.throwIfAborted();
    await lock.release();
  });
}

async function watch(signal: AbortSignal, at: number): Promise<void> {
  for await (const { kind } of map.watch(`other/${at}/`, { signal })) {
    if (kind !== 'reset') throw new Error(`expected no change for this watch, got a ${kind}`);
  }
}

async function stop(): Promise<void> {
  stopping.abort();
  await Promise.all(running);
  [stopping, running] = [new AbortController(), []];
}

async function follow(order: Order): Promise<void> {
  switch (order.kind) {
    case 'turns':
      return repeat(order.waiters, async () => (await replica.lock(order.lock)).release());
    case 'hold':
      return forEach(order.locks, (at) => hold(`${replica.id}/${at}`));
    case 'write':
      return repeat(1, () => write(0));
    case 'watch':
      return begin(order.watches, watch);
    case 'stop':
      await stop();
      return replica.sync(0);
    case 'fill':
      return forEach(order.keys, write);
    case 'snapshot':
      await replica.sync(0);
      await replica.raft?.snapshot();
      return;
    case 'status':
      return;
  }
}

function answer(): void {
  const { committed: entries, leader, term } = replica.status();
  const [isLeader, atMs] = [leader === replica.id, performance.now()];
  process.send?.({ operations, entries, isLeader, term, atMs, startMs } satisfies Status);
}

process.on('message', (order: Order) => void follow(order).then(answer));
process.once('disconnect', () => process.exit());
await replica.sync(0);
answer();
