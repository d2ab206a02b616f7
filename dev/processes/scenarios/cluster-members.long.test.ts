// Takes writes and linearizable reads through `quorate/cluster` on every server, during faults.
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type NodeSpec, ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { MemberClients } from './member-clients.ts';

const IDS = ['a', 'b', 'c'];
const NEW_IDS = ['x', 'y', 'z'];
const KILLS = 3;

interface Run {
  readonly cluster: ProcessCluster;
  readonly clients: MemberClients;
}

const specOf = (id: string): NodeSpec => ({
  id,
  kind: 'ts',
  args: ['--cluster'],
  config: { eagerCommit: true },
});
/** A link leads to a fixed ID and port, so later faults need servers that dial directly. */
const directSpecOf = (id: string) => ({ ...specOf(id), transport: { addresses: null } });
const without = (id: string) => IDS.filter((other) => other !== id);

function seedsOf(cluster: ProcessCluster): string {
  return cluster
    .running()
    .map((id) => cluster.node(id).address)
    .join();
}

async function startAndJoin({ cluster, clients }: Run, id: string, replace = false) {
  await cluster.start(id);
  await cluster.request(id, 'join', { seeds: seedsOf(cluster), replace });
  await clients.waitForProgress(cluster.running());
}

async function createCluster(cluster: ProcessCluster, ids: readonly string[]): Promise<void> {
  await Promise.all(ids.map((id) => cluster.start(id)));
  const seeds = seedsOf(cluster);
  await cluster.request(ids[0] ?? '', 'init', { seeds });
  await Promise.all(ids.map((id) => cluster.request(id, 'join', { seeds })));
}

async function killLeader(run: Run): Promise<void> {
  const leader = await run.cluster.leader();
  await run.cluster.stop(leader);
  await run.clients.waitForProgress(without(leader));
  await startAndJoin(run, leader);
}

/** Its own clients' requests wait in its input, and reach a leader that has been replaced. */
async function freezeLeader({ cluster, clients }: Run): Promise<void> {
  const leader = await cluster.leader();
  cluster.peer(leader).signal('SIGSTOP');
  await clients.waitForProgress(without(leader));
  cluster.peer(leader).signal('SIGCONT');
  await clients.waitForProgress(IDS);
}

async function partition({ cluster, clients }: Run, id: string, state: 'cut' | 'stalled') {
  const refused = clients.tokens('not-applied').length;
  for (const link of cluster.linksOf(id)) link.set(state);
  await waitFor('a refused write', async () => clients.tokens('not-applied').length > refused);
  await clients.waitForProgress(without(id));
  for (const link of cluster.linksOf(id)) link.set('open');
  await clients.waitForProgress(IDS);
}

async function restartWithoutLinks(run: Run): Promise<void> {
  for (const id of IDS) {
    await run.cluster.stop(id, 'SIGTERM');
    run.cluster.node(id).spec = directSpecOf(id);
    await startAndJoin(run, id);
  }
}

async function moveLeader(run: Run): Promise<void> {
  const leader = await run.cluster.leader();
  await run.cluster.stop(leader);
  await run.cluster.add(directSpecOf(leader));
  await startAndJoin(run, leader);
}

async function replaceLeadersDisk(run: Run): Promise<void> {
  const leader = await run.cluster.leader();
  await run.cluster.stop(leader);
  await run.cluster.add(directSpecOf('d'), run.cluster.node(leader).address);
  run.clients.start(['d']);
  await startAndJoin(run, 'd', true);
}

async function restoreIntoNewCluster({ cluster, clients }: Run): Promise<void> {
  await clients.stop();
  // As in Go, a snapshot is refused until a command follows the last membership change.
  await cluster.requestLeader('apply', { cmd: { op: 'del', key: 'none' } });
  const leader = await cluster.leader();
  await cluster.request(leader, 'barrier');
  const { meta } = await cluster.request(leader, 'snapshot');
  const path = join(cluster.node(leader).directory, 'snapshots', Object(meta).id);
  for (const id of cluster.running()) await cluster.stop(id);

  for (const id of NEW_IDS) await cluster.add(directSpecOf(id));
  await createCluster(cluster, NEW_IDS);
  await cluster.requestLeader('restore', { path });
  clients.start(NEW_IDS);
  await clients.waitForProgress(NEW_IDS);
}

async function expectRunningVoters(cluster: ProcessCluster): Promise<void> {
  const { servers } = await cluster.requestLeader('configuration', {});
  const voterOf = (id: string) => ({ id, address: cluster.node(id).address, suffrage: 'Voter' });
  expect(new Set(Object(servers))).toEqual(new Set(cluster.running().map(voterOf)));
}

it('stays linearizable, and applies no write that it refused', async () => {
  const cluster = await ProcessCluster.make(IDS.map(specOf), true);
  const clients = new MemberClients(cluster);
  onTestFinished(async () => void (await Promise.all([clients.stop(), cluster.close()])));
  const run = { cluster, clients };
  await createCluster(cluster, IDS);
  clients.start(IDS);
  await clients.waitForProgress(IDS);

  for (let kill = 0; kill < KILLS; kill += 1) await killLeader(run);
  await freezeLeader(run);
  for (const state of ['cut', 'stalled'] as const) {
    await partition(run, await cluster.leader(), state);
    await partition(run, without(await cluster.leader())[0] ?? '', state);
  }
  await restartWithoutLinks(run);
  await moveLeader(run);
  await expectRunningVoters(cluster);
  await replaceLeadersDisk(run);
  await expectRunningVoters(cluster);
  await restoreIntoNewCluster(run);
  await clients.stop();

  await cluster.waitForConvergence();
  const { data } = await cluster.requestLeader('dump', {});
  clients.expectLinearizable(new Map(Object.entries(Object(data))));
});
