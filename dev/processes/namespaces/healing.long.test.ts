// Moves servers to other IP addresses and replaces their disks, under writes and reads.
import { loadavg } from 'node:os';
import { expect, it, type TestContext } from 'vitest';
import { needs } from '../../fixtures/needs.ts';
import { waitFor } from '../cluster/wait.ts';
import { MemberClients } from '../scenarios/member-clients.ts';
import {
  addressOf,
  type ClusterOptions,
  NetworkCluster,
  type Placement,
  type Stop,
} from './network-cluster.ts';

const IDS = ['a', 'b', 'c'];
const FIRST = { a: 1, b: 2, c: 3 };
/** Every server's address changes each time. */
const MOVES: readonly (readonly [name: string, Stop, Placement])[] = [
  ['fresh addresses', 'SIGTERM', { a: 4, b: 5, c: 6 }],
  ['fresh addresses', 'SIGKILL', { a: 7, b: 8, c: 9 }],
  ['a rotation', 'SIGTERM', { a: 8, b: 9, c: 7 }],
  ['a trade', 'SIGKILL', { a: 9, b: 8, c: 10 }],
  ['fresh addresses', 'power loss', { a: 11, b: 12, c: 13 }],
  ['a rotation', 'SIGKILL', { a: 13, b: 11, c: 12 }],
  ['a trade', 'SIGTERM', { a: 14, b: 12, c: 11 }],
  ['a shift', 'power loss', { a: 12, b: 11, c: 15 }],
  ['a rotation', 'power loss', { a: 11, b: 15, c: 12 }],
  ['the first addresses', 'SIGKILL', FIRST],
];
/** Enough entries that an emptied server is still catching up if its `join` resolves too early. */
const BACKLOG = Array.from({ length: 5000 }, (_, at) => ({
  key: `backlog ${at}`,
  value: `${at}${'.'.repeat(500)};`,
}));

interface Run {
  readonly cluster: NetworkCluster;
  readonly clients: MemberClients;
}

async function createCluster(context: TestContext, options: ClusterOptions): Promise<Run> {
  needs(context, 'network namespaces');
  const cluster = await NetworkCluster.make(options);
  const clients = new MemberClients(cluster);
  context.onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.log(cluster.logs());
    await Promise.all([clients.stop(), cluster.close()]);
  });
  await cluster.start(FIRST);
  await cluster.request('a', 'init');
  await cluster.joined(IDS);
  clients.start(IDS);
  await clients.waitForProgress(IDS);
  return { cluster, clients };
}

/** Returns when the first write that began after `sinceMs` was acknowledged. */
function firstWrite({ history }: MemberClients, sinceMs: number): Promise<number> {
  const poll = async () =>
    history.find(
      ({ input, calledAt, result }) => input.op === 'append' && calledAt > sinceMs && result,
    )?.result?.at;
  return waitFor('an acknowledged write', poll);
}

async function expectVoters({ cluster }: Run): Promise<void> {
  const voters = Object.entries(cluster.placement).map(([id, host]) => ({
    id,
    address: addressOf(host),
    suffrage: 0,
  }));
  const { servers } = await cluster.request('a', 'dump');
  expect(new Set(Object(servers))).toEqual(new Set(voters));
}

/** Checks the history, and returns the state that every server must have. */
async function expectLinearizable({ cluster, clients }: Run): Promise<Map<string, string>> {
  await clients.stop();
  // This write follows any that is still in doubt.
  await cluster.request('a', 'clusterApply', { cmd: { key: 'last', value: 'last;' } });
  const dumps = await Promise.all(IDS.map((id) => cluster.request(id, 'dump')));
  const [first, ...others] = dumps.map(({ data }) => data);
  expect(others).toEqual([first, first]);
  const values = new Map<string, string>(Object(first));
  clients.expectLinearizable(values);
  return values;
}

it.for([
  { name: 'with an admin token', hasTLS: false, store: 'lmdb' },
  { name: 'with TLS and one seed name', hasTLS: true, store: 'wal' },
] as const)('heals ten times after all servers move, $name', async (options, context) => {
  const run = await createCluster(context, { ...options, config: {} });
  const { cluster, clients } = run;
  for (const [name, stop, placement] of MOVES) {
    await Promise.all(IDS.map((id) => cluster.stop(id, stop)));
    const stoppedMs = performance.now();
    await cluster.start(placement);
    const startedMs = performance.now();
    await cluster.joined(IDS);
    const joinedMs = performance.now();
    const writtenMs = await firstWrite(clients, stoppedMs);
    await expectVoters(run);
    await clients.waitForProgress(IDS);
    const [write, join] = [writtenMs, joinedMs].map((ms) => Math.round(ms - startedMs));
    const load = loadavg()[0]?.toFixed(1);
    console.log(`${stop}, ${name}: first write ${write} ms, last join ${join} ms, load ${load}`);
  }
  await expectLinearizable(run);
});

it.for([
  { name: 'the log', hasTLS: false, store: 'wal', isCompacted: false },
  { name: 'a snapshot', hasTLS: true, store: 'lmdb', isCompacted: true },
] as const)('refills each replaced disk from $name before join', async (options, context) => {
  const config = { trailingLogs: 100, snapshotThreshold: 1_000_000 };
  const run = await createCluster(context, { ...options, config });
  const { cluster, clients } = run;
  const replies = await Promise.all(
    BACKLOG.map((cmd) => cluster.request('a', 'clusterApply', { cmd, timeout: 60_000 })),
  );
  const acknowledged = BACKLOG.filter((_, at) => replies[at]?.['outcome'] === 'applied');
  expect(acknowledged).not.toEqual([]);
  if (options.isCompacted) await Promise.all(IDS.map((id) => cluster.request(id, 'snapshot')));

  for (const stop of ['SIGKILL', 'SIGTERM', 'power loss'] as const) {
    for (const [id, host] of Object.entries(FIRST)) {
      await cluster.stop(id, stop);
      cluster.emptyDisk(id);
      await cluster.start({ [id]: host });
      await cluster.joined([id]);
    }
  }

  await clients.waitForProgress(IDS);
  await expectVoters(run);
  const { restores } = await cluster.request('c', 'dump');
  expect(restores !== 0).toBe(options.isCompacted);
  const values = await expectLinearizable(run);
  expect(acknowledged.filter(({ key, value }) => values.get(key) !== value)).toEqual([]);
});
