import { queryObjects } from 'node:v8';
import { expect, it } from 'vitest';
import { openMember } from '../../dev/sim/gossip/sim-member.ts';
import { SimSockets } from '../../dev/sim/gossip/sim-sockets.ts';
import { Register } from '../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../dev/sim/replica/simulated-replicas.ts';
import { seededRandom } from '../../internal/random.ts';
import { defaultConfig } from '../../raft/config.ts';
import { SimEvent } from '../../testing/sim/world/scheduler.ts';
import { GossipDiscovery, initialTags } from './membership/discovery.ts';

const IDS = ['a', 'b', 'c'];
const SETTLE_MS = 80_000;
const IDLE_MS = 180_000;
/** Allows for variation in in-flight work. A leak of one object per second would add 180. */
const MAX_OBJECT_GROWTH = 100;

type Replicas = SimulatedReplicas<Register>;

function newReplicas(ids: readonly string[]): Replicas {
  const { heartbeatTimeout, electionTimeout, leaderLeaseTimeout } = defaultConfig();
  const timeouts = { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, commitTimeout: 1000 };
  // Lock renewals grow the log until a snapshot compacts it.
  const config = { ...timeouts, snapshotInterval: 3000, snapshotThreshold: 4, trailingLogs: 4 };
  return new SimulatedReplicas({ seed: 1, ids, machine: () => new Register(), config });
}

/** Starts replicas that discover each other by gossip and bootstrap a three-voter cluster. */
function discovering(ids: readonly string[]): Replicas {
  const replicas = newReplicas([]);
  const sockets = new SimSockets(replicas.network, seededRandom(1));
  for (const [position, name] of ids.entries()) {
    const replica = replicas.add(name, null);
    replica.discover = () => {
      const { address, process } = replica;
      if (process === null) throw new Error(`expected ${name} to run`);
      const tags = initialTags(address);
      const options = { name, address, process, tags, seeds: ['replicas'] };
      const { gossip } = openMember(sockets, { ...options, random: seededRandom(position) });
      return new GossipDiscovery(gossip, tags, IDS.length);
    };
  }
  replicas.start();
  return replicas;
}

async function withJob(): Promise<Replicas> {
  const replicas = newReplicas(IDS);
  replicas.add('d', [replicas.addressOf('a')]).isVoter = false;
  replicas.start();
  await replicas.allReady();
  for (const { process, replica } of replicas.replicas) {
    process?.deliver(0, () => void replica?.singleton('job', () => new Promise(() => {})));
  }
  await replicas.run(1000);
  return replicas;
}

const SCENARIOS: Record<string, () => Promise<Replicas>> = {
  'a leader, followers and a non-voter contending for a lock': withJob,
  'a leaderless voter and a non-voter waiting for a lock': async () => {
    const replicas = await withJob();
    for (const id of ['a', 'b', 'c']) replicas.crash(replicas.get(id));
    // This replica has data, and cannot become ready without a leader.
    replicas.start([replicas.get('c')]);
    return replicas;
  },
  'replicas waiting for a missing peer before they bootstrap or join': async () => {
    const replicas = newReplicas(IDS);
    const joining = replicas.add('d', [replicas.addressOf('a')]);
    replicas.start([replicas.get('a'), replicas.get('b'), joining]);
    return replicas;
  },
  'a gossip cluster that has one dead replica': async () => {
    const replicas = discovering(IDS);
    await replicas.allReady();
    replicas.crash(replicas.get('c'));
    return replicas;
  },
  'two gossip replicas waiting for a third': async () => discovering(['a', 'b']),
};

/**
 * Runs the GC and counts promises, functions (including listeners) and timers. Other objects are
 * excluded because the simulator and the log cache retain messages and entries.
 */
const countObjects = (): number =>
  [Promise, Function, SimEvent].reduce(
    (sum, kind) => sum + queryObjects(kind, { format: 'count' }),
    0,
  );

it.each(Object.entries(SCENARIOS))(
  'does not leak in three idle minutes with %s',
  async (_name, start) => {
    const replicas = await start();
    await replicas.run(SETTLE_MS);
    const before = countObjects();
    await replicas.run(IDLE_MS);
    const growth = countObjects() - before;
    expect(replicas.replicas.flatMap(({ failure }) => failure ?? [])).toEqual([]);
    expect(growth).toBeLessThan(MAX_OBJECT_GROWTH);
  },
);
