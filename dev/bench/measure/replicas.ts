import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Line, numberIn } from '../../processes/cluster/peer-process.ts';
import { freeAddress } from '../../processes/cluster/ports.ts';
import type { ReplicaContender } from '../plan/contenders.ts';
import type { Length } from '../plan/estimate.ts';
import type { Clients, LargeState } from '../plan/rows.ts';
import { sampleLoad } from './load.ts';
import type { Order, ProcessOptions } from './replica-process.ts';
import type { Runner } from './round.ts';

const PROGRAM = fileURLToPath(new URL('./replica-process.js', import.meta.url));
const MAX_ANSWER_MS = 300_000;
/** Keys of a large state that change between two snapshots. */
const CHANGED_KEYS = 3000;

/** A replica in a process of its own. It takes one order at a time. */
class ReplicaProcess {
  readonly #options: Omit<ProcessOptions, 'keys'>;
  #running: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | null = null;

  constructor(options: Omit<ProcessOptions, 'keys'>) {
    this.#options = options;
  }

  get pid(): number {
    return this.#running?.child.pid ?? Number.NaN;
  }

  /** Resolves when the replica has `keys` keys, and is up to date. */
  start(keys = 0): Promise<Line> {
    const options = JSON.stringify({ ...this.#options, keys });
    const child = fork(PROGRAM, [options], { execArgv: ['--expose-gc'] });
    this.#running = { child, exited: once(child, 'exit') };
    return this.#answer();
  }

  ask(order: Order): Promise<Line> {
    this.#running?.child.send(order);
    return this.#answer();
  }

  async kill(): Promise<void> {
    this.#running?.child.kill('SIGKILL');
    await this.#running?.exited.catch(() => {});
  }

  async #answer(): Promise<Line> {
    if (this.#running === null) throw new Error('expected a replica that was started');
    const { child, exited } = this.#running;
    const message = once(child, 'message', { signal: AbortSignal.timeout(MAX_ANSWER_MS) });
    const [line] = await Promise.race([message, exited.then(() => [{ error: 'it has ended' }])]);
    if (line.error !== undefined) throw new Error(`replica ${this.#options.id}: ${line.error}`);
    return line;
  }
}

/** Starts replicas on empty disks. They are ended again if `prepare` fails. */
async function runnerOn(
  ids: readonly string[],
  { machine }: ReplicaContender,
  prepare: (replicas: readonly ReplicaProcess[]) => Promise<Runner['round']>,
): Promise<Runner> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-bench-'));
  const peers: Record<string, string> = {};
  for (const id of ids) peers[id] = await freeAddress();
  const all = ids.map(
    (id) => new ReplicaProcess({ id, peers, machine, data: join(directory, id) }),
  );
  const close = async (): Promise<void> => {
    await Promise.all(all.map((replica) => replica.kill()));
    await rm(directory, { recursive: true });
  };
  try {
    await Promise.all(all.map((replica) => replica.start()));
    return { round: await prepare(all), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Three replicas. The clients run in the process of the leader, or in that of a follower. */
export function replicaRunner(
  { act, clients, bytes }: Clients,
  who: ReplicaContender,
  length: Length,
): Promise<Runner> {
  return runnerOn(['a', 'b', 'c'], who, async (all) => async () => {
    const statuses = await Promise.all(all.map((replica) => replica.ask({ kind: 'status' })));
    const at = statuses.findIndex(({ isLeader }) => isLeader === true);
    const leaderFirst = [...all.slice(at), ...all.slice(0, at)];
    const host = leaderFirst[who.isOnFollower === true ? 1 : 0];
    if (at < 0 || host === undefined) throw new Error('expected a leader');
    const pids = leaderFirst.map(({ pid }) => pid);
    const sample = await sampleLoad(pids, length, (seconds) =>
      host.ask({ kind: 'load', act, clients, bytes, seconds }),
    );
    const { term } = await host.ask({ kind: 'status' });
    if (statuses.some(({ term: old }) => old !== term)) throw new Error('the leader has changed');
    return sample;
  });
}

/** One replica. In each round some keys change, it takes a snapshot, is killed, and starts again. */
export function largeStateRunner(
  { keys, bytes }: LargeState,
  who: ReplicaContender,
): Promise<Runner> {
  return runnerOn(['a'], who, async ([replica]) => {
    if (replica === undefined) throw new Error('expected a replica');
    await replica.ask({ kind: 'fill', keys, step: 1, bytes });
    // The first checkpoint syncs the whole database, a later one only what has changed.
    await replica.ask({ kind: 'snapshot' });
    return async () => {
      await replica.ask({ kind: 'fill', keys, step: Math.floor(keys / CHANGED_KEYS), bytes });
      const snapshotMs = numberIn(await replica.ask({ kind: 'snapshot' }), 'snapshotMs');
      await replica.kill();
      const value = numberIn(await replica.start(keys), 'startMs');
      const heapMB = numberIn(await replica.ask({ kind: 'heap' }), 'heapBytes') / 1e6;
      return { value, snapshotMs, heapMB };
    };
  });
}
