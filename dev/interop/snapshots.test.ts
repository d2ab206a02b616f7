import { copyFile, cp, mkdir, readdir, readFile, truncate, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { costOf } from '../bench/measure/process-cost.ts';
import { isLong } from '../fixtures/tier.ts';
import type { Kind } from '../processes/cluster/peer-process.ts';
import type { ProcessCluster } from '../processes/cluster/process-cluster.ts';
import { closeClusters, STEADY, startCluster } from '../processes/cluster/steady-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';

afterEach(closeClusters);

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const MAX_GROWTH_BYTES = 150e6;
const FEW_TRAILING_LOGS = { trailingLogs: 5 };
const DEFECTS = isLong ? ['corrupt', 'truncated', 'missing meta.json'] : ['corrupt'];
const BOTH_WAYS: [Kind, Kind][] = [
  ['go', 'ts'],
  ['ts', 'go'],
];

/** Starts two `leader` nodes and one `follower` node, x, then stops x so that it falls behind. */
async function startWithLaggingFollower(leader: Kind, follower: Kind): Promise<ProcessCluster> {
  const cluster = await startCluster([
    { id: 'n1', kind: leader, config: FEW_TRAILING_LOGS },
    { id: 'n2', kind: leader, config: FEW_TRAILING_LOGS },
    { id: 'x', kind: follower, config: FEW_TRAILING_LOGS },
  ]);
  await cluster.makeLeader('n1');
  await cluster.waitForConvergence();
  await cluster.stop('x');
  // A quorate leader retains its log for followers that responded within the election timeout.
  if (leader === 'ts') await sleep(2 * STEADY.electionTimeout);
  return cluster;
}

async function fill(cluster: ProcessCluster, id: string, keys: number): Promise<void> {
  const cmds = Array.from({ length: keys }, (_, at) => ({
    op: 'set',
    key: `key ${at}`,
    value: 'é'.repeat(at % 50),
  }));
  const { results } = await cluster.request(id, 'applyMany', { cmds });
  expect(JSON.stringify(results)).not.toContain('"ok":false');
}

/** Returns a function that reports the process's peak RSS growth since this call, in bytes. */
async function watchPeak(pid: number): Promise<() => Promise<number>> {
  // Reset the kernel's peak RSS counter.
  await writeFile(`/proc/${pid}/clear_refs`, '5');
  const { rssBytes } = await costOf(pid);
  return async () => (await costOf(pid)).peakBytes - rssBytes;
}

function snapshotsOf(cluster: ProcessCluster, id: string): string {
  return path.join(cluster.node(id).directory, 'snapshots');
}

async function newestSnapshot(cluster: ProcessCluster, id: string): Promise<string> {
  const directory = snapshotsOf(cluster, id);
  const names = (await readdir(directory)).filter((name) => !name.endsWith('.tmp')).sort();
  return path.join(directory, names.at(-1) ?? '');
}

/** Starts one node and snapshots 200 keys plus filler data. Also returns the expected state. */
async function startWithSnapshot(kind: Kind) {
  const cluster = await startCluster([{ id: 'n1', kind }]);
  await cluster.leader();
  await fill(cluster, 'n1', 200);
  await cluster.request('n1', 'apply', { cmd: { op: 'bulk', bytes: 3 * MIB + 17 } });
  await cluster.request('n1', 'snapshot');
  const { hash, count, size } = await cluster.request('n1', 'fsm');
  return {
    made: cluster,
    snapshot: await newestSnapshot(cluster, 'n1'),
    state: { hash, count, size },
  };
}

describe.each(BOTH_WAYS)('from %s to %s', (from, to) => {
  it('installs a snapshot on a lagging follower', async () => {
    const cluster = await startWithLaggingFollower(from, to);
    await fill(cluster, 'n1', 500);
    await cluster.request('n1', 'snapshot');
    await cluster.request('n1', 'apply', { cmd: { op: 'set', key: 'later', value: '1' } });
    await cluster.start('x');
    const { size } = await cluster.waitForConvergence();
    expect(size).toBe(501);
    const { lastSnapshotIndex } = await cluster.request('x', 'state');
    expect(Number(lastSnapshotIndex)).toBeGreaterThan(500);
    // The installed snapshot must survive a restart.
    await cluster.stop('x');
    await cluster.start('x');
    await cluster.waitForConvergence();
  });

  if (isLong) {
    it('installs a 1 GiB snapshot with less than 150 MB of memory growth on each side', async () => {
      // V8 may double its young generation at any point, which can add 55 MB.
      vi.stubEnv('NODE_OPTIONS', '--max-semi-space-size=16');
      onTestFinished(() => void vi.unstubAllEnvs());
      const cluster = await startWithLaggingFollower(from, to);
      await cluster.request('n1', 'apply', { cmd: { op: 'bulk', bytes: GIB } });
      await fill(cluster, 'n1', 20);
      const sender = await watchPeak(cluster.peer('n1').pid);
      await cluster.request('n1', 'snapshot');
      const startMs = performance.now();
      const follower = await cluster.start('x');
      const receiver = await watchPeak(follower.pid);
      const index = await waitFor(
        'the snapshot to be restored',
        async () => {
          const { lastSnapshotIndex } = await cluster.request('x', 'state');
          return Number(lastSnapshotIndex) > 0 && Number(lastSnapshotIndex);
        },
        200_000,
      );
      const seconds = (performance.now() - startMs) / 1000;
      const sent = await sender();
      const received = await receiver();
      console.log(
        `1 GiB from ${from} to ${to} in ${seconds.toFixed(1)} s; the sender grew by ` +
          `${(sent / 1e6).toFixed(0)} MB, the receiver by ${(received / 1e6).toFixed(0)} MB`,
      );
      expect(index).toBeGreaterThan(20);
      expect(sent).toBeLessThan(MAX_GROWTH_BYTES);
      expect(received).toBeLessThan(MAX_GROWTH_BYTES);
      await cluster.waitForConvergence();
    });
  }

  it('recovers a cluster from a copied snapshot directory', async () => {
    const { made: cluster, snapshot, state } = await startWithSnapshot(from);
    await cluster.stop('n1');
    cluster.replace('n1', to);
    const { address, directory } = cluster.node('n1');
    await cp(path.dirname(snapshot), path.join(directory, 'snapshots'), { recursive: true });
    const peers = path.join(cluster.directory, 'peers.json');
    await writeFile(peers, JSON.stringify([{ id: 'n1', address, non_voter: false }]));
    const withoutLog = to === 'go' ? [] : ['--accept-data-loss'];
    await cluster.start('n1', ['--peers-json', peers, ...withoutLog]);
    await cluster.leader();
    expect(await cluster.request('n1', 'fsm')).toMatchObject(state);
    await cluster.request('n1', 'apply', { cmd: { op: 'set', key: 'alive', value: '1' } });
    // A second start needs no recovery.
    await cluster.stop('n1');
    await cluster.start('n1');
    await cluster.leader();
    await cluster.request('n1', 'barrier');
    expect(await cluster.request('n1', 'fsm')).toMatchObject({ size: 201 });
  });

  it('restores a user snapshot into a mixed cluster under both a Go and a quorate leader', async () => {
    const { made: source, snapshot, state } = await startWithSnapshot(from);
    const kept = path.join(source.directory, 'kept', 'snapshots', path.basename(snapshot));
    await cp(snapshot, kept, { recursive: true });
    await source.stop('n1');
    const cluster = await startCluster([
      { id: 'a', kind: to },
      { id: 'b', kind: from },
      { id: 'c', kind: to },
    ]);
    for (const leader of ['a', 'b']) {
      await cluster.makeLeader(leader);
      await fill(cluster, leader, 10);
      await cluster.request(leader, 'restore', { path: kept });
      expect(await cluster.waitForConvergence()).toMatchObject(state);
      await cluster.request(leader, 'apply', { cmd: { op: 'set', key: 'alive', value: '1' } });
      expect(await cluster.waitForConvergence()).toMatchObject({ size: 201 });
    }
  });

  it.each(DEFECTS)('rejects a snapshot that is %s', async (defect) => {
    const { made: cluster, snapshot, state } = await startWithSnapshot(from);
    const kept = path.join(cluster.directory, 'kept', 'snapshots', path.basename(snapshot));
    await mkdir(kept, { recursive: true });
    const stateFile = path.join(kept, 'state.bin');
    await copyFile(path.join(snapshot, 'state.bin'), stateFile);
    if (defect !== 'missing meta.json') {
      await copyFile(path.join(snapshot, 'meta.json'), path.join(kept, 'meta.json'));
    }
    const bytes = await readFile(stateFile);
    if (defect === 'truncated') await truncate(stateFile, bytes.length - 5);
    if (defect === 'corrupt') {
      bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 1;
      await writeFile(stateFile, bytes);
    }
    await cluster.stop('n1');
    cluster.replace('n1', to);
    await cluster.start('n1');
    await cluster.bootstrap();
    await cluster.leader();
    await expect(cluster.request('n1', 'restore', { path: kept })).rejects.toThrow();
    expect(await cluster.request('n1', 'fsm')).toMatchObject({ count: 0, size: 0 });
    expect(state.size).toBe(200);
    // Recovery on startup must reject it too.
    const peers = path.join(cluster.directory, 'peers.json');
    const { address } = cluster.node('n1');
    await writeFile(peers, JSON.stringify([{ id: 'n1', address }]));
    await cluster.stop('n1');
    cluster.replace('n1', to);
    await cp(path.join(cluster.directory, 'kept'), cluster.node('n1').directory, {
      recursive: true,
    });
    await expect(cluster.start('n1', ['--peers-json', peers])).rejects.toThrow(
      /failed to restore any|refused to recover/,
    );
  });
});

it('exchanges snapshots between a durable FSM and Go in both directions', async () => {
  const cluster = await startCluster([
    { id: 'n1', kind: 'go', config: FEW_TRAILING_LOGS },
    { id: 'n2', kind: 'go', config: FEW_TRAILING_LOGS },
    { id: 'x', kind: 'ts', config: FEW_TRAILING_LOGS, args: ['--fsm', 'durable'] },
  ]);
  const sendSnapshot = async (from: string, to: string, keys: number): Promise<void> => {
    await cluster.makeLeader(from);
    await cluster.waitForConvergence();
    await cluster.stop(to);
    if (cluster.node(from).spec.kind === 'ts') await sleep(STEADY.electionTimeout + 500);
    await fill(cluster, from, keys);
    await cluster.request(from, 'apply', { cmd: { op: 'bulk', bytes: MIB + keys } });
    await cluster.request(from, 'snapshot');
    await cluster.start(to);
    expect(await cluster.waitForConvergence()).toMatchObject({ size: keys });
    const { lastSnapshotIndex } = await cluster.request(to, 'state');
    expect(Number(lastSnapshotIndex)).toBeGreaterThan(keys);
  };
  await sendSnapshot('n1', 'x', 100);
  await sendSnapshot('x', 'n2', 200);
  const sizeOf = async (id: string): Promise<number> =>
    (await readFile(path.join(await newestSnapshot(cluster, id), 'state.bin'))).length;
  expect(await sizeOf('x')).toBeLessThan(200);
  expect(await sizeOf('n2')).toBeGreaterThan(MIB);
});

it('builds on a Go snapshot in a snapshot worker and installs the result on a Go server', async () => {
  // With `--fsm worker`, a fallback to the main thread fails the snapshot request.
  const cluster = await startCluster([
    { id: 'n1', kind: 'go', config: FEW_TRAILING_LOGS },
    { id: 'n2', kind: 'go', config: FEW_TRAILING_LOGS },
    { id: 'x', kind: 'ts', config: FEW_TRAILING_LOGS, args: ['--fsm', 'worker'] },
  ]);
  const snapshotIndex = async (id: string): Promise<number> =>
    Number((await cluster.request(id, 'state'))['lastSnapshotIndex']);
  const expectInstalled = async (from: string, to: string, size: number): Promise<void> => {
    // Agreement compares a hash chain over all commands, which the snapshot carries.
    expect(await cluster.waitForConvergence()).toMatchObject({ size });
    const index = await snapshotIndex(from);
    expect(index).toBeGreaterThan(size);
    await waitFor(`${to} to install the snapshot`, async () => (await snapshotIndex(to)) === index);
    expect(await cluster.request(to, 'dump')).toHaveProperty(
      'data',
      (await cluster.request(from, 'dump'))['data'],
    );
  };

  // x never receives these commands, so its snapshot worker can only get them from Go's snapshot.
  await cluster.makeLeader('n1');
  await cluster.waitForConvergence();
  await cluster.stop('x');
  await fill(cluster, 'n1', 200);
  await cluster.request('n1', 'apply', { cmd: { op: 'bulk', bytes: MIB + 17 } });
  await cluster.request('n1', 'snapshot');
  await cluster.start('x');
  await expectInstalled('n1', 'x', 200);

  await cluster.makeLeader('x');
  await cluster.stop('n2');
  // The leader retains its log for followers that responded within the election timeout.
  await sleep(STEADY.electionTimeout + 500);
  await fill(cluster, 'x', 20);
  await cluster.request('x', 'apply', { cmd: { op: 'set', key: 'later', value: '1' } });
  await cluster.request('x', 'snapshot');
  await cluster.start('n2');
  await expectInstalled('x', 'n2', 201);
});

describe('meta.json', () => {
  it('is byte-identical in Go and quorate for the same state', async () => {
    const cluster = await startCluster([
      { id: 'n1', kind: 'go' },
      { id: 'n2', kind: 'ts' },
      { id: 'n3', kind: 'ts' },
    ]);
    const leader = await cluster.leader();
    await cluster.request(leader, 'apply', { cmd: { op: 'set', key: 'a', value: '1' } });
    await cluster.request(leader, 'apply', { cmd: { op: 'bulk', bytes: 100_000 } });
    await cluster.waitForConvergence();
    const [ours, theirs] = await Promise.all(
      ['n1', 'n2'].map(async (id) => {
        await cluster.request(id, 'snapshot');
        const snapshot = await newestSnapshot(cluster, id);
        const text = await readFile(path.join(snapshot, 'meta.json'), 'utf8');
        const state = await readFile(path.join(snapshot, 'state.bin'));
        // Only the timestamp in the snapshot ID differs.
        const name = path.basename(snapshot);
        expect(text).toContain(name);
        return { text: text.replace(name, name.replace(/\d+$/, 'ms')), state };
      }),
    );
    expect(ours?.text).toBe(theirs?.text);
    expect(ours?.state.equals(theirs?.state ?? Buffer.alloc(0))).toBe(true);
  });
});
