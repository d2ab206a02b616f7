import { queryObjects } from 'node:v8';
import { expect, it } from 'vitest';
import { openMember } from '../dev/sim/gossip/sim-member.ts';
import { SimSockets } from '../dev/sim/gossip/sim-sockets.ts';
import { Register } from '../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../dev/sim/replica/simulated-replicas.ts';
import { seededRandom } from '../internal/random.ts';
import { defaultConfig } from '../raft/config.ts';
import { GossipDiscovery, tagsOf } from './membership/discovery.ts';

const IDS = ['a', 'b', 'c'];
const SETTLE_MS = 120_000;
const IDLE_MS = 600_000;
/** What is under way differs between two moments. One object for each second would be 600. */
const MAX_MORE_OBJECTS = 100;

type Replicas = SimulatedReplicas<Register>;

function newReplicas(ids: readonly string[]): Replicas {
  const { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, snapshotInterval } =
    defaultConfig();
  const config = { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, snapshotInterval };
  return new SimulatedReplicas({ seed: 1, ids, machine: () => new Register(), config });
}

/** Starts replicas that find each other by gossip, and found a cluster of three. */
function discovering(ids: readonly string[]): Replicas {
  const replicas = newReplicas([]);
  const sockets = new SimSockets(replicas.network, seededRandom(1));
  for (const [place, name] of ids.entries()) {
    const replica = replicas.add(name, null);
    replica.discover = () => {
      const { address, process } = replica;
      if (process === null) throw new Error(`expected ${name} to run`);
      const tags = tagsOf(address);
      const options = { name, address, process, tags, seeds: ['replicas'] };
      const { gossip } = openMember(sockets, { ...options, random: seededRandom(place) });
      return new GossipDiscovery(gossip, tags, IDS.length);
    };
  }
  replicas.start();
  return replicas;
}

async function withNonvoter(): Promise<Replicas> {
  const replicas = newReplicas(IDS);
  replicas.add('d', [replicas.addressOf('a')]).isVoter = false;
  replicas.start();
  await replicas.allReady();
  return replicas;
}

const SITUATIONS: Record<string, () => Promise<Replicas>> = {
  'a leader, its followers and a nonvoter': withNonvoter,
  'a voter and a nonvoter without a leader': async () => {
    const replicas = await withNonvoter();
    for (const id of ['a', 'b', 'c']) replicas.crash(replicas.get(id));
    // It has data, and waits for a leader to become ready.
    replicas.start([replicas.get('c')]);
    return replicas;
  },
  'replicas that wait for a peer, to found a cluster or to join it': async () => {
    const replicas = newReplicas(IDS);
    const joining = replicas.add('d', [replicas.addressOf('a')]);
    replicas.start([replicas.get('a'), replicas.get('b'), joining]);
    return replicas;
  },
  'replicas with discover, of which one is dead': async () => {
    const replicas = discovering(IDS);
    await replicas.allReady();
    replicas.crash(replicas.get('c'));
    return replicas;
  },
  'replicas with discover that wait for a third': async () => discovering(['a', 'b']),
};

/** Collects the garbage, and counts all objects, with functions and promises. */
const countObjects = (): number => queryObjects(Object, { format: 'count' });

it.each(Object.entries(SITUATIONS))('nothing grows in ten minutes of %s', async (_name, start) => {
  const replicas = await start();
  await replicas.run(SETTLE_MS);
  const before = countObjects();
  await replicas.run(IDLE_MS);
  const more = countObjects() - before;
  expect(replicas.replicas.flatMap(({ failure }) => failure ?? [])).toEqual([]);
  expect(more).toBeLessThan(MAX_MORE_OBJECTS);
});
