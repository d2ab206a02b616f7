import process from 'node:process';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { tuneGC } from '../../../index.ts';
import { customerEntry, newTypedCustomers } from './customers.ts';
import type { PeerNode } from './node.ts';
import type { PeerOptions } from './options.ts';
import { countFullCollections } from './pauses.ts';
import type { Request } from './request.ts';

const MICROSECONDS = 1e6;
/** How long an open-loop generator may send overdue writes before the server gets to run. */
const MAX_BURST_MS = 1;
const FILLING_WRITERS = 256;

/** How often {@link stopWrites} has been called. */
let stops = 0;

/** Runs closed-loop clients and returns each operation's latency in milliseconds. */
async function closedLoop(
  clients: number,
  limitMs: number,
  operation: () => PromiseLike<unknown>,
): Promise<number[]> {
  const timesMs: number[] = [];
  const endMs = performance.now() + limitMs;
  const client = async () => {
    for (let startMs = performance.now(); startMs < endMs;) {
      await operation();
      const nowMs = performance.now();
      timesMs.push(nowMs - startMs);
      startMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  return timesMs;
}

/** The nearest-rank percentile, or 0 if there are no values. */
export function percentile(sorted: Float64Array, share: number): number {
  return sorted[Math.max(Math.ceil(share * sorted.length) - 1, 0)] ?? 0;
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / MICROSECONDS;
}

/** A closed-loop workload. Durations are in seconds. */
export interface Load {
  readonly clients: number;
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** The results of a workload. Latencies are in milliseconds. */
export interface LoadResult {
  readonly ops: number;
  readonly seconds: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly max: number;
  readonly cpuSeconds: number;
  readonly rss: number;
}

/** Benchmarks writes or linearizable reads with in-process clients. */
export async function bench({ raft }: PeerNode, request: Request): Promise<LoadResult> {
  const mode = request.text('mode');
  const clients = request.number('concurrency');
  if (clients < 1 || request.number('seconds') <= 0 || (mode !== 'write' && mode !== 'read')) {
    throw new Error('bench requires seconds, concurrency and a mode of write or read');
  }
  const data = new Uint8Array(Math.max(request.number('size'), 1));
  const operation = mode === 'write' ? () => raft.apply(data) : () => raft.readIndex();
  const warmUpSeconds = request.number('warmup');
  return measureLoad({ clients, warmUpSeconds, seconds: request.number('seconds') }, operation);
}

/** Measures an operation's throughput and latency with in-process clients. */
export async function measureLoad(
  load: Load,
  operation: () => PromiseLike<unknown>,
): Promise<LoadResult> {
  const { clients, warmUpSeconds } = load;
  await closedLoop(clients, warmUpSeconds * 1000, operation);
  const startMs = performance.now();
  const cpuBefore = cpuSeconds();
  const times = await closedLoop(clients, load.seconds * 1000, operation);
  const seconds = (performance.now() - startMs) / 1000;
  const sorted = Float64Array.from(times).sort();
  return {
    ops: times.length,
    seconds,
    p50: percentile(sorted, 0.5),
    p90: percentile(sorted, 0.9),
    p99: percentile(sorted, 0.99),
    max: percentile(sorted, 1),
    cpuSeconds: cpuSeconds() - cpuBefore,
    rss: process.memoryUsage.rss(),
  };
}

/** Writes exactly `count` raw commands, as fast as possible. */
export async function fill({ raft }: PeerNode, request: Request): Promise<object> {
  const data = new Uint8Array(Math.max(request.number('size'), 1));
  let left = request.number('count');
  const writer = async () => {
    while (left > 0) {
      left -= 1;
      await raft.apply(data);
    }
  };
  await Promise.all(Array.from({ length: FILLING_WRITERS }, writer));
  return {};
}

/** Ends the running `openLoop` and `randomWrites` requests early. */
export function stopWrites(): object {
  stops += 1;
  return {};
}

/** Updates customers at a fixed rate, and counts the full garbage collections in that time. */
export function openLoop({ raft, options }: PeerNode, request: Request): Promise<object> {
  const codec = newTypedCustomers();
  const nextCommand = () =>
    codec.encode([customerEntry(Math.floor(Math.random() * options.customers))]);
  return countFullCollections(() => writeOnSchedule(raft, request, nextCommand, () => 1));
}

/** Writes raw commands that arrive independently of each other, as a Poisson process. */
export function randomWrites({ raft }: PeerNode, request: Request): Promise<object> {
  const data = new Uint8Array(Math.max(request.number('size'), 1));
  const exponentialGap = () => -Math.log(1 - Math.random());
  return writeOnSchedule(raft, request, () => data, exponentialGap);
}

/**
 * Measures latency from each write's scheduled send time, so a late write counts its delay. The
 * generator shares the server's thread, and yields even while it is behind schedule.
 *
 * @param nextGap returns the time until the next write, as a multiple of the mean
 */
async function writeOnSchedule(
  raft: PeerNode['raft'],
  request: Request,
  nextCommand: () => Uint8Array,
  nextGap: () => number,
): Promise<object> {
  const rate = request.number('rate');
  const total = Math.floor(rate * request.number('seconds'));
  const timesMs: number[] = [];
  const write = async (dueMs: number): Promise<void> => {
    const error = await raft.apply(nextCommand()).error();
    if (error === null) timesMs.push(performance.now() - dueMs);
  };
  const writes: Promise<void>[] = [];
  let dueMs = performance.now();
  const isDue = (): boolean => writes.length < total && performance.now() >= dueMs;
  const stopsBefore = stops;
  while (writes.length < total && stops === stopsBefore) {
    const burstEndMs = performance.now() + MAX_BURST_MS;
    while (isDue() && performance.now() < burstEndMs) {
      writes.push(write(dueMs));
      dueMs += (nextGap() * 1000) / rate;
    }
    await (isDue() ? nextTurn() : sleep(1));
  }
  await Promise.all(writes);
  const sorted = Float64Array.from(timesMs).sort();
  return {
    failed: writes.length - sorted.length,
    p50: percentile(sorted, 0.5),
    p99: percentile(sorted, 0.99),
    p999: percentile(sorted, 0.999),
  };
}

/** Stands in for the rest of a service's heap. */
const ballast = new Map<string, object>();

/** Applies `--tune-gc` and `--ballast`. @throws Error if `tuneGC()` has no effect */
export function prepareHeap(options: PeerOptions): void {
  if (options.tunesGC && !tuneGC()) {
    throw new Error(`--tune-gc: tuneGC() has no effect on Node ${process.version}; use Node 26`);
  }
  for (let id = 0; id < options.ballast; id += 1) {
    ballast.set(`key${id}`, { id, name: `n${id}`, tags: [id] });
  }
}
