/**
 * Writes at full speed to three servers on small file systems, with the default retention, and
 * kills one after another. The state always fits, so no command may be refused and no server may
 * stop. In one run, it fits only if the LMDB files shrink. It must be permitted to mount. Flags:
 * `--minutes` for each command size, `--size`, `--seed`, and `--fs` with `ext4`, `xfs` or `btrfs`.
 */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { numberField } from '../cluster/peer-process.ts';
import { type NodeSpec, ProcessCluster } from '../cluster/process-cluster.ts';
import { check, parsePositiveInteger, parseStringFlags, runCheck } from '../command-line.ts';
import { BulkLoads } from './bulk-loads.ts';
import { PeerClients } from './clients.ts';
import { type ImageType, SmallDisk } from './small-disk.ts';
import { checkInvariants, settle } from './under-load.ts';

const MIB = 2 ** 20;
const RUNS = [
  { size: 100, concurrency: 2048, diskBytes: 64 * MIB },
  { size: 4096, concurrency: 512, diskBytes: 128 * MIB },
  { size: MIB, concurrency: 32, diskBytes: 256 * MIB },
  { size: 65_536, concurrency: 4, diskBytes: 128 * MIB, hasBulkLoads: true },
];
/** XFS needs 300 MB, and btrfs takes a part for its metadata. */
const LEAST_DISK_BYTES: Record<ImageType, number> = { ext4: 0, xfs: 320 * MIB, btrfs: 320 * MIB };
/** Each run takes three of these, so it has both stores, with and without worker snapshots. */
const SETUPS = [
  ['wal', 'plain'],
  ['lmdb', 'worker'],
  ['wal', 'worker'],
  ['lmdb', 'plain'],
] as const;
/** The share of a disk that one snapshot takes. */
const STATE_SHARE = 1 / 32;
/** Three servers at full speed starve each other on a small machine. */
const TIMEOUTS = { heartbeatTimeout: 3000, electionTimeout: 3000, leaderLeaseTimeout: 3000 };
const FLOOD_MS = 2000;
const POLL_MS = 100;
const MAX_UP_MS = 30_000;
const MAX_DOWN_MS = 5000;
const LOG_LENGTH = 4000;

type Run = (typeof RUNS)[number];

class Soak {
  readonly #cluster: ProcessCluster;
  readonly #run: Run;
  readonly #endMs: number;
  #hasFailed = false;
  applied = 0;
  kills = 0;
  leastFreeBytes = Number.POSITIVE_INFINITY;

  constructor(cluster: ProcessCluster, run: Run, minutes: number) {
    this.#cluster = cluster;
    this.#run = run;
    this.#endMs = performance.now() + minutes * 60_000;
  }

  /**
   * Repeats all steps concurrently until one of them has thrown, or the time is over and `fault` has
   * ended, which may depend on the others.
   */
  async repeat(fault: () => Promise<void>, ...others: (() => Promise<void>)[]): Promise<void> {
    let isOver = false;
    const timed = async (): Promise<void> => {
      await fault();
      isOver = performance.now() >= this.#endMs;
    };
    const loops = [timed, ...others].map(async (step) => {
      while (!this.#hasFailed && !isOver) await step();
    });
    await Promise.all(loops).catch(async (error: unknown) => {
      this.#hasFailed = true;
      await Promise.allSettled(loops);
      throw error;
    });
  }

  async write(): Promise<void> {
    const { size, concurrency } = this.#run;
    const leader = await this.#cluster.leader();
    const request = async () =>
      this.#cluster.request(leader, 'flood', { size, concurrency, ms: FLOOD_MS });
    // The leader may be killed.
    const counts = await request().catch(() => ({ applied: 0, refused: 0 }));
    this.applied += numberField(counts, 'applied');
    check(numberField(counts, 'refused') === 0, `${leader} refused commands`);
  }

  async kill(random: Random): Promise<void> {
    await sleep(randomInteger(random, 0, MAX_UP_MS));
    const id = `n${randomInteger(random, 1, this.#cluster.nodes.size)}`;
    await this.#checkRunning();
    await this.#cluster.stop(id);
    this.kills += 1;
    await sleep(randomInteger(random, 0, MAX_DOWN_MS));
    await this.#cluster.start(id);
    await this.#cluster.waitForProgress();
  }

  async measure(disks: readonly SmallDisk[]): Promise<void> {
    const free = await Promise.all(disks.map((disk) => disk.freeBytes()));
    this.leastFreeBytes = Math.min(this.leastFreeBytes, ...free);
    await sleep(POLL_MS);
  }

  async #checkRunning(): Promise<void> {
    for (const id of this.#cluster.nodes.keys()) {
      const { state } = await this.#cluster.request(id, 'state');
      check(state !== 'Shutdown', `${id} has stopped`);
    }
  }
}

async function soak(run: Run, type: ImageType, minutes: number, seed: number): Promise<string> {
  const diskBytes = Math.max(run.diskBytes, LEAST_DISK_BYTES[type]);
  const specs = [1, 2, 3].map((n): NodeSpec => {
    const [store, fsm] = SETUPS[(seed + RUNS.indexOf(run) + n) % SETUPS.length] ?? SETUPS[0];
    const args = ['--store', run.hasBulkLoads ? 'lmdb' : store, '--fsm', fsm];
    return { id: `n${n}`, kind: 'ts', args };
  });
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await ProcessCluster.make(specs));
  cluster.config = TIMEOUTS;
  // XFS could double a file that a bulk load grows, which happens without the server's knowledge.
  const options = run.hasBulkLoads && type === 'xfs' ? ['allocsize=64k'] : [];
  const disks: SmallDisk[] = [];
  for (const { directory } of cluster.nodes.values()) {
    disks.push(
      stack.adopt(await SmallDisk.mountImage(directory, type, diskBytes, options), (d) =>
        d.unmount(),
      ),
    );
  }
  const bulkLoads = run.hasBulkLoads && (await BulkLoads.create(cluster, disks));
  await cluster.startAll();
  await cluster.requestLeader('apply', { cmd: { op: 'bulk', bytes: STATE_SHARE * diskBytes } });
  const clients = stack.adopt(new PeerClients(cluster, seededRandom(seed + 1)), (c) => c.stop());
  const random = seededRandom(seed);
  const load = new Soak(cluster, run, minutes);
  try {
    await load.repeat(
      async () => {
        await (bulkLoads ? bulkLoads.run(random) : load.kill(random));
        await checkInvariants(cluster, clients);
      },
      () => load.write(),
      () => load.measure(disks),
    );
    await settle(cluster, clients);
  } catch (error) {
    for (const [id, node] of cluster.nodes)
      console.log(`${id}:\n${node.process?.log.slice(-LOG_LENGTH)}`);
    throw error;
  }
  const count = numberField(await cluster.waitForConvergence(), 'count');
  check(count >= load.applied, `${load.applied} commands were acknowledged, but ${count} applied`);
  const written = `${load.applied} commands, ${Math.round((load.applied * run.size) / MIB)} MiB`;
  const free = `${(load.leastFreeBytes / MIB).toFixed(1)} of ${diskBytes / MIB} MiB stayed free`;
  return `${written}, ${bulkLoads ? bulkLoads.summary : `${load.kills} kills`}, ${free}`;
}

// Exit explicitly so that the exit handler unmounts the disks. Peers exit when stdin closes.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130));

await runCheck('small disks', async () => {
  const flag = parseStringFlags('minutes', 'size', 'seed', 'fs');
  const integer = (name: 'minutes' | 'size' | 'seed', unset: number): number => {
    const text = flag(name);
    return text === undefined ? unset : parsePositiveInteger(name, text);
  };
  const [minutes, size, seed] = [integer('minutes', 1), integer('size', 0), integer('seed', 1)];
  const type = flag('fs') ?? 'ext4';
  check(type === 'ext4' || type === 'xfs' || type === 'btrfs', '--fs must be ext4, xfs or btrfs');
  const runs = RUNS.filter((run) => size === 0 || run.size === size);
  check(runs.length > 0, `--size must be one of ${RUNS.map((run) => run.size).join(', ')}`);
  for (const run of runs) console.log(`${run.size} bytes: ${await soak(run, type, minutes, seed)}`);
  return 'no server stopped, and no command was refused or lost';
});
process.exit();
