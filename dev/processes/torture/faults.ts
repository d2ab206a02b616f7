import { setTimeout as sleep } from 'node:timers/promises';
import { randomInteger } from '../../../internal/random.ts';
import type { Clients } from './clients.ts';
import { diskFaults } from './disk-faults.ts';
import { secondProcess } from './second-process.ts';
import {
  addMember,
  type Fault,
  leaderOrAny,
  OUTAGE_MS,
  removeMember,
  replaceMember,
  type Setup,
  some,
} from './setup.ts';
import { strangersAtThePorts } from './strangers.ts';

/** The others have elected a leader and served by the time a paused one comes back. */
const PAUSE_MS = 4000;
const READ_INTERVAL_MS = 20;
const LATE_READ_LIMIT_MS = 30_000;

/**
 * Stops a process for a while, and asks it for what the others write meanwhile. It answers late,
 * and must not answer from the past. Returns what became of these reads.
 */
export async function pause(
  { cluster, clients }: Setup,
  id: string,
  pauseMs = PAUSE_MS,
): Promise<string> {
  const peer = cluster.peer(id);
  const reads: ReturnType<Clients['read']>[] = [];
  peer.signal('SIGSTOP');
  for (const endMs = performance.now() + pauseMs; performance.now() < endMs; ) {
    reads.push(clients.read(id, LATE_READ_LIMIT_MS));
    await sleep(READ_INTERVAL_MS);
  }
  peer.signal('SIGCONT');
  const answered = (await Promise.all(reads)).filter((outcome) => outcome === 'answered');
  return `${answered.length} of ${reads.length} late reads were answered`;
}

async function withLinks(
  setup: Setup,
  ids: readonly string[],
  state: 'cut' | 'stalled' | 'open',
  delayMs = 0,
): Promise<void> {
  for (const id of ids) for (const link of setup.cluster.linksOf(id)) link.set(state, delayMs);
  await sleep(OUTAGE_MS);
  for (const link of setup.cluster.links()) link.set('open');
}

/** Every fault by its name. Numbers are those of hashicorp's fuzz tests in docs/maintainers/behaviour.md. */
export const faults: Readonly<Record<string, Fault>> = {
  'nothing (test 155)': async ({ clients }) => clients.progress(100),
  'kill -9': async (setup) => {
    const ids = some(setup, randomInteger(setup.random, 1, 2));
    await Promise.all(ids.map((id) => setup.cluster.stop(id)));
    await sleep(randomInteger(setup.random, 0, OUTAGE_MS));
    await Promise.all(ids.map((id) => setup.cluster.start(id)));
  },
  'kill -9 of all': async (setup) => {
    const ids = setup.cluster.running();
    await Promise.all(ids.map((id) => setup.cluster.stop(id)));
    await Promise.all(ids.map((id) => setup.cluster.start(id)));
  },
  SIGSTOP: async (setup) => setup.note(await pause(setup, await leaderOrAny(setup))),
  'slow votes (test 156, test 157)': async (setup) =>
    withLinks(setup, some(setup, 2), 'open', randomInteger(setup.random, 1000, 2000)),
  'slow links': async (setup) =>
    withLinks(setup, setup.cluster.running(), 'open', randomInteger(setup.random, 20, 150)),
  'stalled links': async (setup) => withLinks(setup, [await leaderOrAny(setup)], 'stalled'),
  'a partition of the leader and up to two more (test 158)': async (setup) => {
    const leader = (await setup.cluster.leaderNow()) ?? 'n1';
    const away = [leader, ...some(setup, randomInteger(setup.random, 0, 2))];
    for (const from of away) {
      for (const to of setup.cluster.nodes.keys()) {
        if (away.includes(to)) continue;
        setup.cluster.link(from, to).set('cut');
        setup.cluster.link(to, from).set('cut');
      }
    }
    await sleep(OUTAGE_MS);
    for (const link of setup.cluster.links()) link.set('open');
  },
  'a member more, and one less that does not lead (test 159, test 160)': async (setup) => {
    const { cluster } = setup;
    await cluster.start('spare');
    await addMember(cluster, 'spare');
    await setup.clients.progress(20);
    await removeMember(cluster, 'spare');
    await cluster.stop('spare');
    cluster.replace('spare', 'ts');
  },
  'the leader is removed (test 161)': async (setup) =>
    replaceMember(setup, await setup.cluster.leader()),
  'a node that is cut off is removed (test 162)': async (setup) => {
    const [id = 'n1'] = some(setup, 1);
    for (const link of setup.cluster.linksOf(id)) link.set('cut');
    await removeMember(setup.cluster, id);
    for (const link of setup.cluster.links()) link.set('open');
    await sleep(OUTAGE_MS / 2);
    await replaceMember(setup, id);
  },
  'transfers of leadership (test 163)': async (setup) => {
    for (let time = 0; time < 4; time += 1) {
      await setup.clients.progress(20);
      const leader = await setup.cluster.leader();
      await setup.cluster.ask(leader, 'transfer').catch(() => {});
    }
  },
  'strangers at the ports': strangersAtThePorts,
  'a second process': secondProcess,
  ...diskFaults,
};
