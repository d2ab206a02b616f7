import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import type { SnapshotStream } from './snapshot-stream.ts';

/** Partitions replica `c` until the others have compacted the entries that it needs. */
async function startLaggingCluster(seed = 1) {
  const ids = ['a', 'b', 'c'];
  const replicas = new SimulatedReplicas({ seed, ids, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  const a = replicas.get('a');
  const c = replicas.get('c');
  await replicas.call(a, (node) => node.apply('', 'first', 10_000));
  const old = await download(replicas, a);
  replicas.isolate(c);
  for (let i = 0; i < 60; i += 1) await replicas.call(a, (node) => node.apply('', i, 10_000));
  await replicas.run(500);
  const caughtUp = () => {
    return replicas.until('the same state', () => c.machine?.commands.length === 61);
  };
  return { replicas, a, c, old, caughtUp };
}

type LaggingCluster = Awaited<ReturnType<typeof startLaggingCluster>>;

/** Reads a complete snapshot stream, as a download would. */
async function download(
  replicas: SimulatedReplicas<Register>,
  from: SimulatedReplica<Register>,
  index = 1,
): Promise<Uint8Array[]> {
  return replicas.call(from, async (node) => {
    return Array.fromAsync(await node.snapshot(index));
  });
}

async function* streamOf(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

const installed = ({ c }: LaggingCluster) => Number(c.node?.raft?.stats()['last_snapshot_index']);

describe('the "refresh" event', () => {
  it("installs a listener's snapshot instead of the leader's", async () => {
    const cluster = await startLaggingCluster();
    const { replicas, a, c, caughtUp } = cluster;
    const newest = a.node?.raft?.appliedIndex() ?? 0;
    const chunks = await download(replicas, a, newest);
    const wanted: number[] = [];
    c.node?.events.on('refresh', ({ index }) => {
      wanted.push(index);
      return streamOf(chunks);
    });
    replicas.network.heal();
    await caughtUp();
    expect(wanted).toHaveLength(1);
    expect(wanted[0]).toBeLessThanOrEqual(newest);
    await replicas.until('the snapshot', () => installed(cluster) === newest);
    await replicas.call(c, (node) => node.apply('', 'next', 10_000));
  });

  it('accepts a web ReadableStream and keeps the node running while waiting for it', async () => {
    const cluster = await startLaggingCluster();
    const { replicas, a, c, caughtUp } = cluster;
    const chunks = await download(replicas, a, a.node?.raft?.appliedIndex());
    c.node?.events.on('refresh', async () => {
      await new Promise<void>((done) => void c.process?.setTimer(3000, done));
      const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
      const writer = writable.getWriter();
      for (const chunk of chunks) void writer.write(chunk);
      void writer.close();
      return readable;
    });
    replicas.network.heal();
    await replicas.run(1000);
    // Entries that were already in flight may have arrived.
    expect(c.machine?.commands.length).toBeLessThan(60);
    expect(c.node?.raft?.leader()).not.toBe('');
    await caughtUp();
  });

  it('times out a listener that never resolves', async () => {
    const cluster = await startLaggingCluster();
    cluster.c.node?.events.on('refresh', () => new Promise(() => {}));
    cluster.replicas.network.heal();
    await cluster.replicas.until(
      'its state',
      () => cluster.c.machine?.commands.length === 61,
      60_000,
    );
  });

  it.each<[string, (cluster: LaggingCluster) => Promise<SnapshotStream | null>]>([
    ['nothing', async () => null],
    ['an error', () => Promise.reject(new Error('404'))],
    ['garbage bytes', async () => streamOf([new Uint8Array(100).fill(7)])],
    [
      'a truncated snapshot',
      async (all) => streamOf((await download(all.replicas, all.a)).slice(0, 1)),
    ],
    ['an old snapshot', async (all) => streamOf(all.old)],
    [
      'a snapshot of another cluster',
      async () => {
        const other = await startLaggingCluster(2);
        const { replicas, a } = other;
        return streamOf(await download(replicas, a, a.node?.raft?.appliedIndex()));
      },
    ],
  ])("falls back to the leader's snapshot if a listener produces %s", async (_name, load) => {
    const cluster = await startLaggingCluster();
    const found = await load(cluster).catch((error: Error) => error);
    cluster.c.node?.events.on('refresh', () => {
      if (found instanceof Error) throw found;
      return found;
    });
    cluster.replicas.network.heal();
    await cluster.caughtUp();
    await cluster.replicas.call(cluster.c, (node) => node.apply('', 'next', 10_000));
  });
});
