import { setTimeout as sleep } from 'node:timers/promises';
import { randomInteger } from '../../../internal/random.ts';
import { waitFor } from '../cluster/wait.ts';
import { check } from '../command-line.ts';
import type { PeerClients } from './clients.ts';
import { diskFaults } from './disk-faults.ts';
import {
  addMember,
  type FaultContext,
  leaderOrAny,
  OUTAGE_MS,
  ofOurs,
  type ProcessFault,
  removeMember,
  replaceMember,
  restart,
  some,
} from './fault-context.ts';
import { garbageAtAPort } from './garbage.ts';
import { secondProcess } from './second-process.ts';
import { strangersAtThePorts } from './strangers.ts';

/** The others have elected a leader and served by the time a paused one comes back. */
const PAUSE_MS = 4000;
const READ_INTERVAL_MS = 20;
const LATE_READ_LIMIT_MS = 30_000;

/**
 * Stops a process for a while, and asks it for what the others write meanwhile. It answers late,
 * and must not answer from the past. Returns what became of these reads.
 */
async function pause({ cluster, clients }: FaultContext, id: string): Promise<string> {
  const peer = cluster.peer(id);
  const reads: ReturnType<PeerClients['read']>[] = [];
  peer.signal('SIGSTOP');
  for (const endMs = performance.now() + PAUSE_MS; performance.now() < endMs; ) {
    reads.push(clients.read(id, LATE_READ_LIMIT_MS));
    await sleep(READ_INTERVAL_MS);
  }
  peer.signal('SIGCONT');
  const answered = (await Promise.all(reads)).filter((outcome) => outcome === 'answered');
  return `${answered.length} of ${reads.length} late reads were answered`;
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
  const peer = cluster.peer(id);
  clients.longestPauseMs = 0;
  await cluster.stop(id, 'SIGTERM');
  const code = await peer.ended;
  check(code === 0, `expected ${id} to end with code 0, got ${code}: ${peer.log}`);
  await clients.progress(50);
  note(`${id} ended; clients waited ${clients.longestPauseMs.toFixed(0)} ms at most`);
  await restart(context, id);
}

async function withLinks(
  context: FaultContext,
  ids: readonly string[],
  state: 'cut' | 'stalled' | 'open',
  delayMs = 0,
): Promise<void> {
  for (const id of ids) for (const link of context.cluster.linksOf(id)) link.set(state, delayMs);
  await sleep(OUTAGE_MS);
  for (const link of context.cluster.links()) link.set('open');
}

/** Every fault by its name. "test 155" is a test of hashicorp's: docs/maintainers/behaviour.md. */
export const faults: Readonly<Record<string, ProcessFault>> = {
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
  SIGSTOP: async (context) => context.note(await pause(context, await leaderOrAny(context))),
  'SIGSTOP of the leader, until the others serve': pauseLeader,
  'SIGTERM of the leader': terminateLeader,
  'slow votes (test 156, test 157)': async (context) =>
    withLinks(context, some(context, 2), 'open', randomInteger(context.random, 1000, 2000)),
  'slow links': async (context) =>
    withLinks(context, context.cluster.running(), 'open', randomInteger(context.random, 20, 150)),
  'stalled links': async (context) => withLinks(context, [await leaderOrAny(context)], 'stalled'),
  'a partition of the leader and up to two more (test 158)': async (context) => {
    const leader = (await context.cluster.leaderNow()) ?? 'n1';
    const away = [leader, ...some(context, randomInteger(context.random, 0, 2))];
    for (const from of away) {
      for (const to of context.cluster.nodes.keys()) {
        if (away.includes(to)) continue;
        context.cluster.link(from, to).set('cut');
        context.cluster.link(to, from).set('cut');
      }
    }
    await sleep(OUTAGE_MS);
    for (const link of context.cluster.links()) link.set('open');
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
  'a node that is cut off is removed (test 162)': async (context) => {
    const [id = 'n1'] = some(context, 1);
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
};
