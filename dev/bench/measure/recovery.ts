import { setTimeout as sleep } from 'node:timers/promises';
import { numberField } from '../../processes/cluster/peer-process.ts';
import { ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import type { NodeContender } from '../plan/contenders.ts';
import { type Absence, type LogLength, OUTAGE_MS } from '../plan/rows.ts';
import {
  clusterHooks,
  countElections,
  logsOf,
  nodeSpecs,
  pickFollower,
  startCluster,
} from './cluster.ts';
import type { Runner, Sample } from './round.ts';

/** The warm-up, as a fraction of the outage. */
const WARM_UP_SHARE = 0.25;
/** The longest that the clients write, and so the longest that a follower may take. */
const MAX_SECONDS = 600;
/** A follower is current once it is no further behind than this. */
const CURRENT_MS = 200;
/**
 * From ten seconds after a follower's death, a Go leader retries it every 10.24 seconds: this many
 * full outages. An outage that has to be longer grows by that much, so that Go waits no longer.
 */
const GO_RETRY_FACTOR = 10_240 / OUTAGE_MS;
/** A lone server elects itself at once, so that no random timeout is measured. */
const QUICK_ELECTION = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };

/** Waits until the follower's state machine is current. Returns when its first entries arrived. */
async function untilCurrent(
  cluster: ProcessCluster,
  { leader, follower, lastIndex }: { leader: string; follower: string; lastIndex: number },
): Promise<number> {
  const indexOf = async (id: string) => numberField(await cluster.request(id, 'fsm'), 'index');
  const hasNewEntries = async () =>
    numberField(await cluster.request(follower, 'state'), 'lastIndex') > lastIndex;
  await waitFor('the first entries', hasNewEntries);
  const resumedMs = performance.now();
  for (let lagMs = Number.POSITIVE_INFINITY; lagMs > CURRENT_MS;) {
    const askedMs = performance.now();
    const wanted = await indexOf(leader);
    const hasApplied = async () => (await indexOf(follower)) >= wanted;
    await waitFor(`${follower} to catch up`, hasApplied, MAX_SECONDS * 1000);
    lagMs = performance.now() - askedMs;
  }
  return resumedMs;
}

async function measureReturn(cluster: ProcessCluster, absence: Absence): Promise<Sample> {
  const { entries, bytes: size, writesPerSecond: rate, outageMs } = absence;
  const leader = await cluster.leader();
  const follower = pickFollower(cluster, leader);
  const write = (seconds: number) =>
    cluster.peer(leader).request('randomWrites', { rate, size, seconds }, 2000 * MAX_SECONDS);
  await write((WARM_UP_SHARE * outageMs) / 1000);
  await cluster.waitForConvergence();
  const lastIndex = numberField(await cluster.request(follower, 'state'), 'lastIndex');

  await cluster.stop(follower);
  let returnsAtMs = performance.now() + outageMs;
  await cluster.request(leader, 'fill', { count: entries, size });
  while (returnsAtMs < performance.now()) returnsAtMs += GO_RETRY_FACTOR * outageMs;
  await sleep(Math.max(returnsAtMs - performance.now(), 0));

  const startMs = performance.now();
  const timeReturn = async () => {
    await cluster.start(follower);
    const resumedMs = await untilCurrent(cluster, { leader, follower, lastIndex });
    const endMs = performance.now();
    await cluster.request(leader, 'stopWrites');
    return { value: endMs - startMs, transferMs: endMs - resumedMs };
  };
  const [times, writes] = await Promise.all([timeReturn(), write(MAX_SECONDS)]);
  const failed = numberField(writes, 'failed');
  if (failed > 0) throw new Error(`${failed} writes failed`);
  return { ...times, p99Ms: numberField(writes, 'p99') };
}

/** Times a follower's return while clients write. Each round has a new cluster, with an empty log. */
export function returnRunner(absence: Absence, contender: NodeContender): Runner {
  let elections = 0;
  let logs = '';
  return {
    async round() {
      await using cluster = await startCluster(contender);
      try {
        const sample = await measureReturn(cluster, absence);
        elections += await countElections(cluster);
        return sample;
      } finally {
        logs = logsOf(cluster);
      }
    },
    elections: async () => elections,
    logs: () => logs,
    close: async () => {},
  };
}

/** Times a lone server from its start after a crash until it has applied its log and a new entry. */
export async function restartRunner(log: LogLength, contender: NodeContender): Promise<Runner> {
  const cluster = await ProcessCluster.started(nodeSpecs(contender, QUICK_ELECTION).slice(0, 1));
  let isFilled = false;
  return {
    async round() {
      const id = await cluster.leader();
      if (!isFilled) await cluster.request(id, 'fill', { count: log.entries, size: log.bytes });
      isFilled = true;
      await cluster.stop(id);
      const startMs = performance.now();
      await cluster.start(id);
      await waitFor('a barrier', () => cluster.request(id, 'barrier'));
      const value = performance.now() - startMs;
      const applied = numberField(await cluster.request(id, 'fsm'), 'count');
      if (applied !== log.entries) throw new Error(`applied ${applied} of ${log.entries} commands`);
      return { value };
    },
    ...clusterHooks(cluster),
  };
}
