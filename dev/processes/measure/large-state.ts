/**
 * Benchmarks a `durableMap` that is far larger than the heap. After `npm run build`:
 * `node dist/dev/processes/measure/large-state.js [--gb 10] [--dir DIRECTORY] [--direct]`. Measures
 * one replica at 1 GB and at the given size, kills it under write load, then adds a new replica.
 * With `--direct`, only the first gigabyte goes through the log, which saves minutes.
 */
import { rmSync } from 'node:fs';
import { mkdtemp, rm, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { DurableMapMachine } from '../../../addons/replica/map/disk/durable-map-machine.ts';
import { pack } from '../../../addons/replica/map/packed-bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { freeAddress } from '../cluster/ports.ts';
import { check, runCheck, UsageError } from '../command-line.ts';
import { firstValueOf, keyOf, LargeReplica, VALUE_BYTES } from './large-calls.ts';

const GB = 1e9;
const HEAP_LIMIT_MB = 256;
/** Two databases, whose pages are half full, and the snapshot that the new replica stores. */
const DISK_PER_GB = 5.2;
const DISK_FOR_LOGS_GB = 1;
const DIRECT_KEYS_AT_ONCE = 2000;
const STARTS = 3;
const WRITE_MS = 5000;
const PROGRESS_MS = 15_000;
const BUSY = { count: 64, pauseMs: 0, reports: false };
/** A light load that leaves CPU for the transfer and lets the new replica catch up. */
const STEADY = { count: 8, pauseMs: 10, reports: false };

interface Measurements {
  readonly startMs: number;
  readonly checkpointMs: number;
  readonly heapMB: number;
  readonly writesPerSecond: number;
}

const children: LargeReplica[] = [];
const keysIn = (gb: number): number => Math.round((gb * GB) / VALUE_BYTES);
const secondsSince = (fromMs: number): number => (performance.now() - fromMs) / 1000;

function log(text: string): void {
  console.log(`${secondsSince(0).toFixed(0).padStart(4)} s  ${text}`);
}

function start(args: readonly string[]): LargeReplica {
  const child = new LargeReplica(args, [`--max-old-space-size=${HEAP_LIMIT_MB}`, '--expose-gc']);
  children.push(child);
  return child;
}

async function stop(replica: LargeReplica): Promise<void> {
  await replica.call('close', null);
  await replica.kill();
}

async function fill(args: readonly string[], gb: number): Promise<void> {
  const replica = start(args);
  await replica.call('ready', null);
  replica.onFilled = (keys) => log(`filled to ${((keys * VALUE_BYTES) / GB).toFixed(3)} GB`);
  await replica.call('fill', keysIn(gb));
  await stop(replica);
}

/** Writes the entries directly to a stopped replica's map, leaving its log position unchanged. */
async function fillDirectly(directory: string, gb: number): Promise<void> {
  const machine = new DurableMapMachine(directory);
  await machine.open();
  try {
    const { store } = machine;
    while (store.size < keysIn(gb)) {
      const end = Math.min(keysIn(gb), store.size + DIRECT_KEYS_AT_ONCE);
      store.transact(() => {
        while (store.size < end) {
          const key = keyOf(store.size);
          const value = msgpackCodec.encode(firstValueOf(key));
          store.set(key, { bytes: pack(value, 0, value.length), revision: 1, expiresAtMs: null });
        }
      });
      await (store.records.isFull ? machine.sync() : turn());
      if (end % keysIn(0.5) === 0) log(`filled directly to ${(end * VALUE_BYTES) / GB} GB`);
    }
    await machine.sync();
  } finally {
    await machine.close();
  }
}

/** Checkpoints right after the writes, so that the timing includes flushing their pages. */
async function measure(args: readonly string[], gb: number): Promise<Measurements> {
  const replica = start(args);
  await replica.call('ready', null);
  const fromMs = performance.now();
  await replica.call('beginWrites', BUSY);
  await sleep(WRITE_MS);
  const writesPerSecond = (await replica.call('endWrites', null)) / secondsSince(fromMs);
  const checkpointMs = await replica.call('checkpoint', null);
  const heapMB = (await replica.call('heap', null)) / 1e6;
  await stop(replica);
  const starts: number[] = [];
  while (starts.length < STARTS) {
    const restarted = start(args);
    const { startMs, keys } = await restarted.call('ready', null);
    check(keys === keysIn(gb), `expected ${keysIn(gb)} keys after restart, got ${keys}`);
    starts.push(startMs);
    await stop(restarted);
  }
  const startMs = starts.sort((a, b) => a - b)[Math.floor(STARTS / 2)] ?? 0;
  log(
    `${gb} GB: start ${startMs.toFixed(0)} ms, checkpoint ${checkpointMs.toFixed(0)} ms, ` +
      `heap ${heapMB.toFixed(1)} MB, ${writesPerSecond.toFixed(0)} writes/s`,
  );
  return { startMs, checkpointMs, heapMB, writesPerSecond };
}

function ratiosOf(large: Measurements, small: Measurements): string {
  const formatRatio = (name: string, key: keyof Measurements, target: number): string => {
    const ratio = large[key] / small[key];
    const [bound, isMet] = target > 1 ? ['most', ratio <= target] : ['least', ratio >= target];
    return `${name} ${ratio.toFixed(2)} (target: at ${bound} ${target}${isMet ? '' : ', MISSED'})`;
  };
  const first = formatRatio('start', 'startMs', 1.2);
  const second = formatRatio('writes', 'writesPerSecond', 0.7);
  return `${first}; ${second}; ${formatRatio('heap', 'heapMB', 1.2)}`;
}

/** Kills a replica under load, checks for lost writes, and returns the restarted replica. */
async function killUnderWrites(args: readonly string[]): Promise<LargeReplica> {
  const killed = start(args);
  await killed.call('ready', null);
  await killed.call('beginWrites', { ...BUSY, reports: true });
  await sleep(WRITE_MS / 2);
  await killed.kill();
  const writes = [...killed.acknowledged];
  check(writes.length > 0, 'no write was acknowledged before the kill');
  const replica = start(args);
  const { startMs } = await replica.call('ready', null);
  const stamps = await replica.call(
    'stampsOf',
    writes.map(([key]) => key),
  );
  const lost = writes.filter(([, stamp], at) => (stamps[at] ?? 0) < stamp);
  check(lost.length === 0, `${lost.length} acknowledged writes are lost, such as ${lost[0]}`);
  log(`after kill -9: start ${startMs.toFixed(0)} ms, all ${writes.length} written keys survived`);
  return replica;
}

async function withProgress<T>(what: string, work: Promise<T>): Promise<T> {
  log(what);
  const timer = setInterval(() => log(`still ${what}`), PROGRESS_MS);
  return work.finally(() => clearInterval(timer));
}

async function addReplica(old: LargeReplica, args: readonly string[]): Promise<void> {
  // Stopping right after a checkpoint aborts compaction, so the log may still be complete.
  await old.call('compact', null);
  const fromMs = performance.now();
  await old.call('beginWrites', STEADY);
  const added = start(args);
  const failure = old.exited.then(() => Promise.reject(new Error('the original replica exited')));
  const joining = Promise.race([added.call('ready', null), failure]);
  await withProgress('adding a replica under write load', joining);
  const writes = await old.call('endWrites', null);
  const { installed } = await added.call('ready', null);
  log(`caught up in ${secondsSince(fromMs).toFixed(0)} s, with ${writes} concurrent writes`);
  check(installed === 1, `expected one snapshot for the new replica, got ${installed}`);
  const digests = Promise.all([old.call('digest', null), added.call('digest', null)]);
  const [first, second] = await withProgress('comparing the replicas', digests);
  check(first === second, `the replicas differ: ${first}, and ${second}`);
  log(`both have ${first}`);
}

async function readOptions(): Promise<{ gb: number; dir: string; direct: boolean }> {
  const options = {
    gb: { type: 'string' },
    dir: { type: 'string' },
    direct: { type: 'boolean' },
  } as const;
  const { gb: given = '10', dir = tmpdir(), direct = false } = parseArgs({ options }).values;
  const gb = Number(given);
  if (!(gb >= 0.01)) throw new UsageError(`--gb: expected 0.01 or more, got "${given}"`);
  const { bavail, bsize } = await statfs(dir);
  const free = (bavail * bsize) / GB;
  const needed = gb * DISK_PER_GB + DISK_FOR_LOGS_GB;
  if (free >= needed) return { gb, dir, direct };
  const fits = Math.max(0, (free - DISK_FOR_LOGS_GB) / DISK_PER_GB - 0.05).toFixed(1);
  const text = `expected ${needed.toFixed(1)} GB free in ${dir}, got ${free.toFixed(1)}`;
  throw new UsageError(`${text}: pass another --dir, or --gb ${fits}`);
}

await runCheck('large state', async () => {
  const { gb, dir, direct } = await readOptions();
  const smallGB = gb > 1 ? 1 : Number((gb / 10).toPrecision(3));
  const root = await mkdtemp(join(dir, 'quorate-large-'));
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => {
      for (const child of children) void child.kill();
      rmSync(root, { recursive: true, force: true, maxRetries: 5 });
      process.exit(1);
    });
  }
  const address = await freeAddress();
  const args = ['a', address, join(root, 'a')];
  try {
    await fill(args, smallGB);
    const small = await measure(args, smallGB);
    await (direct ? fillDirectly(join(root, 'a', 'map'), gb) : fill(args, gb));
    log(`${gb} GB vs. ${smallGB} GB: ${ratiosOf(await measure(args, gb), small)}`);
    const replica = await killUnderWrites(args);
    await addReplica(replica, ['b', await freeAddress(), join(root, 'b'), address]);
    return `${gb} GB with a heap limit of ${HEAP_LIMIT_MB} MB, on Node ${process.version}`;
  } finally {
    await Promise.all(children.map((child) => child.kill()));
    await rm(root, { recursive: true, force: true });
  }
});
