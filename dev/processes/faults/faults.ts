import { setTimeout as sleep } from 'node:timers/promises';
import { randomInteger } from '../../../internal/random.ts';
import type { LinkProxy, LinkState } from '../cluster/link-proxy.ts';
import { waitFor } from '../cluster/wait.ts';
import type { PeerClients } from './clients.ts';
import { connectionFlood } from './connection-flood.ts';
import { diskFaults } from './disk-faults.ts';
import {
  addMember,
  type FaultContext,
  OUTAGE_MS,
  type ProcessContext,
  type ProcessFault,
  pickNodes,
  pickQuorateNode,
  pickVictim,
  removeMember,
  replaceMember,
  restart,
  terminate,
} from './fault-context.ts';
import { garbageTraffic } from './garbage.ts';
import { secondProcess } from './second-process.ts';

const SHORT_PAUSE_MS = [200, 900] as const;
/** Long enough for a new leader to be elected and serve requests, and for job locks to expire. */
const LONG_PAUSE_MS = [3500, 4500] as const;
const READ_INTERVAL_MS = 20;
const LATE_READ_LIMIT_MS = 30_000;

async function pause(
  { cluster, random }: ProcessContext,
  id: string,
  [minMs, maxMs]: readonly [number, number],
): Promise<void> {
  cluster.peer(id).signal('SIGSTOP');
  await sleep(randomInteger(random, minMs, maxMs));
  cluster.peer(id).signal('SIGCONT');
}

/** Sends reads to a paused node while the others take writes. It must not return stale data. */
async function readFromPaused(context: FaultContext, id: string): Promise<void> {
  const reads: ReturnType<PeerClients['read']>[] = [];
  const read = () => reads.push(context.clients.read(id, LATE_READ_LIMIT_MS));
  const reading = setInterval(read, READ_INTERVAL_MS);
  await pause(context, id, LONG_PAUSE_MS);
  clearInterval(reading);
  const completed = (await Promise.all(reads)).filter((outcome) => outcome === 'completed');
  context.note(`${completed.length} of ${reads.length} delayed reads completed`);
}

/** Pauses the leader. The others must keep serving, and it must step down when resumed. */
async function pauseLeader({ cluster, clients }: FaultContext): Promise<void> {
  const id = await cluster.leader();
  const { term: before } = await cluster.request(id, 'state');
  cluster.peer(id).signal('SIGSTOP');
  await clients.waitForProgress(50);
  cluster.peer(id).signal('SIGCONT');
  await waitFor(`${id} to become a follower`, async () => {
    const { state, term } = await cluster.request(id, 'state');
    return state === 'Follower' && Number(term) > Number(before);
  });
}

/** Sends SIGTERM to the leader under load and expects a graceful shutdown. */
async function terminateLeader(context: FaultContext): Promise<void> {
  const { cluster, clients, note } = context;
  const id = await pickQuorateNode(context);
  await cluster.makeLeader(id);
  clients.longestPauseMs = 0;
  await terminate(cluster, id);
  await clients.waitForProgress(50);
  note(`${id} exited; clients waited at most ${clients.longestPauseMs.toFixed(0)} ms`);
  await restart(context, id);
}

/** Puts the links into `state` for the duration of an outage. */
async function disruptLinks(
  links: readonly LinkProxy[],
  state: LinkState,
  delayMs = 0,
): Promise<void> {
  for (const link of links) link.set(state, delayMs);
  await sleep(OUTAGE_MS);
  for (const link of links) link.set('open');
}

/** All faults, by name. Those that need only a {@link ProcessContext} also work on replicas. */
export const faults = {
  'a short pause': (context: ProcessContext, id) => pause(context, id, SHORT_PAUSE_MS),
  'a long pause': (context: ProcessContext, id) => pause(context, id, LONG_PAUSE_MS),
  SIGKILL: restart,
  SIGTERM: async ({ cluster }: ProcessContext, id) => {
    await terminate(cluster, id);
    await cluster.start(id);
  },
  // Go: fuzzy/TestRaft_NoIssueSanity
  'no fault': async ({ clients }) => clients.waitForProgress(100),
  'kill -9': async (context) => {
    const ids = pickNodes(context, randomInteger(context.random, 1, 2));
    await Promise.all(ids.map((id) => context.cluster.stop(id)));
    await sleep(randomInteger(context.random, 0, OUTAGE_MS));
    await Promise.all(ids.map((id) => context.cluster.start(id)));
  },
  'kill -9 of all nodes': async (context) => {
    const ids = context.cluster.running();
    await Promise.all(ids.map((id) => context.cluster.stop(id)));
    await Promise.all(ids.map((id) => context.cluster.start(id)));
  },
  SIGSTOP: readFromPaused,
  'SIGSTOP of the leader, until the others serve': pauseLeader,
  'SIGTERM of the leader': terminateLeader,
  // Go: fuzzy/TestRaft_SlowSendVote, fuzzy/TestRaft_SlowRecvVote
  'slow votes': async (context) => {
    const links = pickNodes(context, 2).flatMap((id) => context.cluster.linksOf(id));
    await disruptLinks(links, 'open', randomInteger(context.random, 1000, 2000));
  },
  'slow links': ({ cluster, random }) =>
    disruptLinks(cluster.links(), 'open', randomInteger(random, 20, 150)),
  'stalled links': ({ cluster }, id) => disruptLinks(cluster.linksOf(id), 'stalled'),
  // Go: fuzzy/TestRaft_LeaderPartitions
  'a partition of the leader and up to two more': async (context) => {
    const { cluster, random } = context;
    const isolated = [
      (await cluster.currentLeader()) ?? 'n1',
      ...pickNodes(context, randomInteger(random, 0, 2)),
    ];
    const others = [...cluster.nodes.keys()].filter((id) => !isolated.includes(id));
    const otherLinks = others.flatMap((id) => cluster.linksOf(id));
    const isolatedLinks = isolated.flatMap((id) => cluster.linksOf(id));
    await disruptLinks(
      isolatedLinks.filter((link) => otherLinks.includes(link)),
      'cut',
    );
  },
  // Go: fuzzy/TestRaft_AddMembership, fuzzy/TestRaft_AddRemoveNodesNotLeader
  'a follower is added and removed': async (context) => {
    const { cluster } = context;
    await cluster.start('spare');
    await addMember(cluster, 'spare');
    await context.clients.waitForProgress(20);
    await removeMember(cluster, 'spare');
    await cluster.stop('spare');
    cluster.replace('spare', 'ts');
  },
  // Go: fuzzy/TestRaft_RemoveLeader
  'the leader is removed': async (context) =>
    replaceMember(context, await context.cluster.leader()),
  // Go: fuzzy/TestRaft_RemovePartitionedNode
  'a partitioned node is removed': async (context, id) => {
    for (const link of context.cluster.linksOf(id)) link.set('cut');
    await removeMember(context.cluster, id);
    for (const link of context.cluster.links()) link.set('open');
    await sleep(OUTAGE_MS / 2);
    await replaceMember(context, id);
  },
  // Go: fuzzy/TestRaft_FuzzyLeadershipTransfer
  'leadership transfers': async (context) => {
    for (let time = 0; time < 4; time += 1) {
      await context.clients.waitForProgress(20);
      const leader = await context.cluster.leader();
      await context.cluster.request(leader, 'transfer').catch(() => {});
    }
  },
  'a connection flood': connectionFlood,
  'garbage traffic': garbageTraffic,
  'a second process': secondProcess,
  ...diskFaults,
} satisfies Record<string, ProcessFault>;

/** Injects the named fault into the leader or a random node. */
export async function injectFault(name: string, context: FaultContext): Promise<void> {
  const fault = new Map<string, ProcessFault>(Object.entries(faults)).get(name);
  if (fault === undefined) throw new Error(`unknown fault "${name}"`);
  await fault(context, await pickVictim(context));
}
