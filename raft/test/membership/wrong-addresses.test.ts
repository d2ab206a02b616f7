import { describe, expect, it } from 'vitest';
import { newRaft } from '../../../index.ts';
import type { LogFields } from '../../../internal/log/logger.ts';
import { seededRandom } from '../../../internal/random.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import {
  inmemConfig,
  MockFSM,
  newVirtualClock,
  type VirtualClock,
} from '../../../testing/index.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import type { Config } from '../../config.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { RaftState } from '../../state.ts';

/** A network in which tests can route any address to any server. */
class Network {
  readonly clock: VirtualClock = newVirtualClock();
  readonly lines: string[] = [];
  readonly #seed: number;
  readonly #members: Configuration;

  constructor(members: readonly string[], seed = 1) {
    this.#seed = seed;
    this.#members = new Configuration(
      members.map((id) => ({ suffrage: ServerSuffrage.Voter, id, address: `host-${id}` })),
    );
  }

  /** Bootstraps and starts a server with the given ID and address. */
  async start(id: string, address = `host-${id}`, changes: Partial<Config> = {}) {
    const { clock } = this;
    const [, transport] = newInmemTransport(address, { clock });
    const store = newInmemStore();
    const snapshots = newInmemSnapshotStore();
    const fsm = new MockFSM();
    const random = seededRandom(this.#seed * 100 + id.charCodeAt(id.length - 1));
    const write = (fields: LogFields, message: string) => {
      this.lines.push(`${id}: ${message} ${JSON.stringify(fields)}`);
    };
    const logger = { trace() {}, debug() {}, info() {}, warn() {}, error: write };
    const config = { ...inmemConfig(), localID: id, clock, random, logger, ...changes };
    await bootstrapCluster(config, store, store, snapshots, transport, this.#members);
    const raft = await newRaft(config, fsm, store, store, snapshots, transport);
    return { id, address, transport, fsm, raft };
  }
}
type Server = Awaited<ReturnType<Network['start']>>;

function connect(...servers: Server[]): void {
  for (const from of servers) {
    for (const to of servers) if (to !== from) from.transport.connect(to.address, to.transport);
  }
}

const isLeader = ({ raft }: Server): boolean => raft.state() === RaftState.Leader;

async function shutdownAll(...servers: Server[]): Promise<void> {
  await Promise.all(servers.map(({ raft }) => raft.shutdown().error()));
}

/** How many of ten writes the leader among `servers` acknowledges. */
async function countAckedWrites(servers: readonly Server[]): Promise<number> {
  const raft = servers.find(isLeader)?.raft;
  const writes = Array.from({ length: 10 }, () => raft?.apply(new Uint8Array(1), 100).error());
  return (await Promise.all(writes)).filter((error) => error === null).length;
}

describe('an address that routes to the wrong server', () => {
  it('does not count one vote twice, so two of five servers cannot elect a leader', async () => {
    const network = new Network(['a', 'b', 'c', 'd', 'e']);
    const a = await network.start('a');
    const c = await network.start('c');
    const majority = [await network.start('b'), await network.start('d'), await network.start('e')];
    connect(a, c);
    connect(...majority);
    a.transport.connect('host-b', c.transport);
    c.transport.connect('host-b', a.transport);
    await network.clock.sleep(2000);
    expect([await countAckedWrites([a, c]), await countAckedWrites(majority)]).toEqual([0, 10]);
    expect(network.lines.join()).toContain('ignoring reply from a different member than expected');
    await shutdownAll(a, c, ...majority);
  });

  it('loses no writes when a member takes over a dead member’s address', async () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const network = new Network(['b', 'c', 'd'], seed);
      const changes = { preVoteDisabled: true };
      const b = await network.start('b', 'host-b', changes);
      const c = await network.start('c', 'host-c', changes);
      connect(b, c);
      while (!isLeader(b) && !isLeader(c)) await network.clock.sleep(5);
      expect(await countAckedWrites([b, c])).toBe(10);
      await network.clock.sleep(30);
      b.transport.disconnectAll();
      await shutdownAll(c);
      // d has been down throughout, and now starts at c's former address.
      const d = await network.start('d', 'host-c', changes);
      connect(b, d);
      // b discovers d there. Only b has the acknowledged writes, so it must win the election.
      while ((await b.raft.barrier().error()) !== null) await network.clock.sleep(5);
      expect(b.fsm.logs()).toHaveLength(10);
      await shutdownAll(b, d);
    }
  });

  it('does not disrupt the leader when it routes back to the leader itself', async () => {
    const network = new Network(['a', 'b', 'c']);
    const servers = [await network.start('a'), await network.start('b'), await network.start('c')];
    connect(...servers);
    while (!servers.some(isLeader)) await network.clock.sleep(5);
    const leader = servers.find(isLeader);
    for (const { transport } of servers) {
      if (leader !== undefined) transport.connect('alias', leader.transport);
    }
    await leader?.raft.addVoter('d', 'alias', 0, 0).error();
    const term = leader?.raft.currentTerm();
    await network.clock.sleep(2000);
    expect(await countAckedWrites(servers)).toBe(10);
    expect([leader?.raft.state(), leader?.raft.currentTerm()]).toEqual([RaftState.Leader, term]);
    expect(await leader?.raft.removeServer('d').error()).toBeNull();
    await shutdownAll(...servers);
  });
});

it('logs servers running under the wrong ID, and recovers once they restart with the right one', async () => {
  const network = new Network(['a', 'b', 'c']);
  const a = await network.start('a');
  const wrong = [
    await network.start('b.example', 'host-b'),
    await network.start('c.example', 'host-c'),
  ];
  connect(a, ...wrong);
  await network.clock.sleep(2000);
  expect(isLeader(a)).toBe(false);
  const logged = network.lines.filter((line) => line.includes('is not in the configuration'));
  expect(logged).toHaveLength(2);
  expect(logged.join()).toContain('"address":"host-b","expected":"b","actual":"b.example"');
  await shutdownAll(...wrong);
  const right = [await network.start('b'), await network.start('c')];
  connect(a, ...right);
  await network.clock.sleep(2000);
  expect(await countAckedWrites([a, ...right])).toBe(10);
  await shutdownAll(a, ...right);
});
