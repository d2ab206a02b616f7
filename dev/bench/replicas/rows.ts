import { setTimeout as sleep } from 'node:timers/promises';
import { shown } from '../report/report.ts';
import { askAll, type Worker } from './workers.ts';

/** Three workers, the leader first. */
export type Cluster = readonly [Worker, Worker, Worker];

/** What is measured, for each build on a cluster of its own. */
export interface ReplicaRow {
  readonly name: string;
  readonly aim: string;
  /** Runs once before the rounds. */
  prepare(cluster: Cluster): Promise<unknown>;
  /** Gives the figure, or the two numbers whose ratio it is. Leaves the cluster idle. */
  round(cluster: Cluster): Promise<readonly [number] | readonly [number, number]>;
}

/** How large the rows are. */
export interface Size {
  /** Of each measurement. A fifth as long a warm-up comes before it. */
  readonly seconds: number;
  /** Divides the numbers of waiters, locks, watches and keys. */
  readonly divisor: number;
}

/** What happens in a second. */
interface Rates {
  readonly entries: number;
  readonly operations: number;
  /** Those of the operations that the leader makes. */
  readonly ofLeader: number;
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Measures the work that was begun, and stops it. */
async function ratesOf(cluster: Cluster, seconds: number): Promise<Rates> {
  await sleep((seconds * 1000) / 5);
  const before = await askAll(cluster, { kind: 'status' });
  await sleep(seconds * 1000);
  const after = await askAll(cluster, { kind: 'status' });
  await askAll(cluster, { kind: 'stop' });
  const rateOf = (what: 'entries' | 'operations', at: number): number => {
    const [from, to] = [before[at], after[at]];
    return from && to ? (1000 * (to[what] - from[what])) / (to.atMs - from.atMs) : Number.NaN;
  };
  const operations = sum(cluster.map((_, at) => rateOf('operations', at)));
  return { entries: rateOf('entries', 0), operations, ofLeader: rateOf('operations', 0) };
}

/** The share of one of three workers. */
function shareOf(count: number, at: number): number {
  return Math.floor((count + at) / 3);
}

/** Each waiter takes one and the same lock, releases it at once, and asks again. */
async function turns(cluster: Cluster, waiters: number, seconds: number): Promise<Rates> {
  for (const [at, worker] of cluster.entries()) {
    await worker.ask({ kind: 'turns', lock: 'stock', waiters: shareOf(waiters, at) });
  }
  return ratesOf(cluster, seconds);
}

/** Turns a second of a single waiter: the mean of one on each replica. */
async function turnsAlone(cluster: Cluster, seconds: number): Promise<number> {
  const rates: number[] = [];
  for (const worker of cluster) {
    await worker.ask({ kind: 'turns', lock: 'stock', waiters: 1 });
    rates.push((await ratesOf(cluster, seconds / cluster.length)).operations);
  }
  return sum(rates) / rates.length;
}

function lockRows({ seconds, divisor }: Size): ReplicaRow[] {
  const [crowd, many, locks] = [300 / divisor, 200 / divisor, 10_000 / divisor];
  /** V8 optimizes code only after some thousand calls. */
  const prepare = async (cluster: Cluster): Promise<unknown> => {
    for (let at = 0; at < 30; at += 1) {
      await cluster[at % 3]?.ask({ kind: 'turns', lock: `warm/${at}`, waiters: 2 });
    }
    return ratesOf(cluster, seconds);
  };
  return [
    {
      name: `entries for one turn at a lock with ${crowd} waiters`,
      aim: '2',
      prepare,
      async round(cluster) {
        const { entries, operations } = await turns(cluster, crowd, seconds);
        return [entries, operations];
      },
    },
    {
      name: `turns a second with ${many} waiters, against those with 1`,
      aim: '1 or more',
      prepare,
      round: async (cluster) => [
        (await turns(cluster, many, seconds)).operations,
        await turnsAlone(cluster, seconds),
      ],
    },
    {
      name: 'turns a second on the leader, against those on a follower, with 10 waiters on each',
      aim: '1',
      prepare,
      async round(cluster) {
        const { operations, ofLeader } = await turns(cluster, 30, seconds);
        return [ofLeader, (operations - ofLeader) / 2];
      },
    },
    {
      name: `entries a second for ${shown(locks)} held locks`,
      aim: 'under 10',
      prepare,
      async round(cluster) {
        const hold = (worker: Worker, at: number) =>
          worker.ask({ kind: 'hold', locks: shareOf(locks, at) });
        await Promise.all(cluster.map(hold));
        // Renewals come in bursts, three in the ten seconds of a ttl.
        return [(await ratesOf(cluster, 2 * seconds)).entries];
      },
    },
  ];
}

function mapRows({ seconds, divisor }: Size): ReplicaRow[] {
  const [watches, keys] = [10_000 / divisor, 1_000_000 / divisor ** 2];
  /** One client writes on the leader, where the watches are. */
  const writeMs = async (cluster: Cluster, watches: number): Promise<number> => {
    await cluster[0].ask({ kind: 'watch', watches });
    await cluster[0].ask({ kind: 'write' });
    return 1000 / (await ratesOf(cluster, seconds)).operations;
  };
  return [
    {
      name: `ms for a write with ${shown(watches)} unrelated watches, against none`,
      aim: '1.2',
      prepare: (cluster) => writeMs(cluster, 0),
      round: async (cluster) => [await writeMs(cluster, watches), await writeMs(cluster, 0)],
    },
    {
      name: `ms for a start on a snapshot of ${shown(keys)} keys`,
      aim: 'a third of before',
      async prepare(cluster) {
        await cluster[0].ask({ kind: 'fill', keys });
        // One after the other: the two others keep the majority while one is busy.
        for (const worker of cluster) await worker.ask({ kind: 'snapshot' });
      },
      async round([, follower]) {
        await follower.kill();
        return [(await follower.start(keys)).startMs];
      },
    },
  ];
}

/** The rows on locks and the map, in the order of docs/performance.md. */
export function replicaRows(size: Size): ReplicaRow[] {
  return [...lockRows(size), ...mapRows(size)];
}
