import { setTimeout as sleep } from 'node:timers/promises';
import { randomInteger } from '../../../internal/random.ts';
import type { LinkProxy, LinkState } from '../cluster/link-proxy.ts';
import { waitFor } from '../cluster/wait.ts';
import type { PeerClients } from './clients.ts';
import { diskFaults } from './disk-faults.ts';
import {
  addMember,
  type FaultContext,
  leaderOrAny,
  OUTAGE_MS,
  ofOurs,
  type ProcessContext,
  type ProcessFault,
  removeMember,
  replaceMember,
  restart,
  some,
  terminate,
} from './fault-context.ts';
import { garbageAtAPort } from './garbage.ts';
import { secondProcess } from './second-process.ts';
import { strangersAtThePorts } from './strangers.ts';

const SHORT_PAUSE_MS = [200, 900] as const;
/** Meanwhile the others have elected a leader and served, and the locks of jobs have expired. */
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

/** Asks a paused node for what the others write meanwhile. It must not answer from the past. */
async function readFromPaused(context: FaultContext, id: string): Promise<void> {
  const reads: ReturnType<PeerClients['read']>[] = [];
  const read = () => reads.push(context.clients.read(id, LATE_READ_LIMIT_MS));
  const reading = setInterval(read, READ_INTERVAL_MS);
  await pause(context, id, LONG_PAUSE_MS);
  clearInterval(reading);
  const answered = (await Promise.all(reads)).filter((outcome) => outcome === 'answered');
  context.note(`${answered.length} of ${reads.length} late reads were answered`);
}

/** The others serve without a paused leader, and it follows when it goes on. */
async function pauseLeader({ cluster, clients }: FaultContext): Promise<void> {
  const id = await cluster.leader();
  const { term: before } = await cluster.ask(id, 'state');
  cluster.peer(id).signal('SIGSTOP');
  await clients.progress(50);
  cluster.peer(id).signal('SIGCONT');
  await waitFor(`${id} to follow`, async () => {
    const { state, term } = await cluster.ask(id, 'state');
    return state === 'Follower' && Number(term) > Number(before);
  });
}

/** A leader that is asked to end does so in order, while clients write. */
async function terminateLeader(context: FaultContext): Promise<void> {
  const { cluster, clients, note } = context;
  const id = await ofOurs(context);
  await cluster.makeLead(id);
  clients.longestPauseMs = 0;
  await terminate(cluster, id);
  await clients.progress(50);
  note(`${id} ended; clients waited ${clients.longestPauseMs.toFixed(0)} ms at most`);
  await restart(context, id);
}

/** Sets links to a state for the time of an outage. */
async function disturb(links: readonly LinkProxy[], state: LinkState, delayMs = 0): Promise<void> {
  for (const link of links) link.set(state, delayMs);
  await sleep(OUTAGE_MS);
  for (const link of links) link.set('open');
}

/**
 * Every fault by its name. Those that take only a {@link ProcessContext} work on replicas too.
 * "test 155" is a test of hashicorp's: docs/maintainers/behaviour.md.
 */
export const faults = {
  'a short pause': (context: ProcessContext, id) => pause(context, id, SHORT_PAUSE_MS),
  'a long pause': (context: ProcessContext, id) => pause(context, id, LONG_PAUSE_MS),
  SIGKILL: restart,
  SIGTERM: async ({ cluster }: ProcessContext, id) => {
    await terminate(cluster, id);
    await cluster.start(id);
  },
  'nothing (test 155)': async ({ clients }) => clients.progress(100),
  'kill -9': async (context) => {
    const ids = some(context, randomInteger(context.random, 1, 2));
    await Promise.all(ids.map((id) => context.cluster.stop(id)));
    await sleep(randomInteger(context.random, 0, OUTAGE_MS));
    await Promise.all(ids.map((id) => context.cluster.start(id)));
  },
  'kill -9 of all': async (context) => {
    const ids = context.cluster.running();
    await Promise.all(ids.map((id) => context.cluster.stop(id)));
    await Promise.all(ids.map((id) => context.cluster.start(id)));
  },
  SIGSTOP: readFromPaused,
  'SIGSTOP of the leader, until the others serve': pauseLeader,
  'SIGTERM of the leader': terminateLeader,
  'slow votes (test 156, test 157)': async (context) => {
    const links = some(context, 2).flatMap((id) => context.cluster.linksOf(id));
    await disturb(links, 'open', randomInteger(context.random, 1000, 2000));
  },
  'slow links': ({ cluster, random }) =>
    disturb(cluster.links(), 'open', randomInteger(random, 20, 150)),
  'stalled links': ({ cluster }, id) => disturb(cluster.linksOf(id), 'stalled'),
  'a partition of the leader and up to two more (test 158)': async (context) => {
    const { cluster, random } = context;
    const away = [
      (await cluster.leaderNow()) ?? 'n1',
      ...some(context, randomInteger(random, 0, 2)),
    ];
    const others = [...cluster.nodes.keys()].filter((id) => !away.includes(id));
    const ofOthers = others.flatMap((id) => cluster.linksOf(id));
    const ofAway = away.flatMap((id) => cluster.linksOf(id));
    await disturb(
      ofAway.filter((link) => ofOthers.includes(link)),
      'cut',
    );
  },
  'a member more, and one less that does not lead (test 159, test 160)': async (context) => {
    const { cluster } = context;
    await cluster.start('spare');
    await addMember(cluster, 'spare');
    await context.clients.progress(20);
    await removeMember(cluster, 'spare');
    await cluster.stop('spare');
    cluster.replace('spare', 'ts');
  },
  'the leader is removed (test 161)': async (context) =>
    replaceMember(context, await context.cluster.leader()),
  'a node that is cut off is removed (test 162)': async (context, id) => {
    for (const link of context.cluster.linksOf(id)) link.set('cut');
    await removeMember(context.cluster, id);
    for (const link of context.cluster.links()) link.set('open');
    await sleep(OUTAGE_MS / 2);
    await replaceMember(context, id);
  },
  'transfers of leadership (test 163)': async (context) => {
    for (let time = 0; time < 4; time += 1) {
      await context.clients.progress(20);
      const leader = await context.cluster.leader();
      await context.cluster.ask(leader, 'transfer').catch(() => {});
    }
  },
  'strangers at the ports': strangersAtThePorts,
  'garbage at a port': garbageAtAPort,
  'a second process': secondProcess,
  ...diskFaults,
} satisfies Record<string, ProcessFault>;

/** Lets a fault strike the leader, or any node. */
export async function strike(name: string, context: FaultContext): Promise<void> {
  const fault = new Map<string, ProcessFault>(Object.entries(faults)).get(name);
  if (fault === undefined) throw new Error(`expected the name of a fault, got "${name}"`);
  await fault(context, await leaderOrAny(context));
}
