import { describe, expect, it, vi } from 'vitest';
import {
  type RunningServer,
  ScriptedCluster,
  type ServerOptions,
} from '../../../dev/sim/cluster/scripted-cluster.ts';
import { defaultConfig, RaftState } from '../../../index.ts';
import { NAME_GONE } from '../../admin/requests/gone.ts';
import { STATUS } from '../../admin/requests/status.ts';

const { heartbeatTimeout, electionTimeout, leaderLeaseTimeout } = defaultConfig();
const DEFAULT_TIMEOUTS = { config: { heartbeatTimeout, electionTimeout, leaderLeaseTimeout } };

const addressesOf = (servers: readonly RunningServer[]) => servers.map(({ address }) => address);
const listedOn = ({ raft }: RunningServer) => raft.status().members.map(({ address }) => address);

/** Forms a cluster that has one write. */
async function setUp(ids = 'abc', options?: ServerOptions) {
  const sim = new ScriptedCluster();
  const a = await sim.found('a', options);
  const servers = [a];
  for (const id of ids.slice(1)) servers.push(await sim.joined(id, a, options));
  await sim.call(a, () => a.apply('kept'));
  await sim.run(100);

  /** Restarts each server at `sim:PLACE`. It keeps running at '=', and stays down at '-'. */
  async function move(places: string, from = servers) {
    for (const [at, { host }] of from.entries()) if (places[at] !== '=') host.crash('power-loss');
    const running: RunningServer[] = [];
    for (const [at, server] of from.entries()) {
      const place = places[at];
      if (place === '=') running.push(server);
      else if (place !== '-') running.push(await sim.restart(server, `sim:${place}`));
    }
    return running;
  }
  /** Starts a join on each server, and returns a function that waits for their errors. */
  async function joinAll(joiners: RunningServer[], seeds: string[], timeout = 30_000) {
    const joins = [];
    for (const one of joiners) {
      joins.push((await sim.begin(one, () => one.cluster.join(seeds, { timeout }).error())).result);
    }
    const all = Promise.all(joins);
    return () => sim.settle(all);
  }
  async function expectWhole(running: RunningServer[]) {
    for (const one of running) {
      await sim.call(one, () => one.cluster.readIndex());
      expect(one.fsm.applied).toEqual(['kept']);
      expect(listedOn(one)).toEqual(expect.arrayContaining(addressesOf(running)));
    }
  }
  return { sim, servers, move, joinAll, expectWhole };
}

describe('servers that kept their data', () => {
  it.each([
    ['abc', 'xyz'],
    ['abc', 'xy='],
    ['abc', '=yz'],
    ['abc', 'x=='],
    ['abc', 'bca'],
    ['abc', '=cb'],
    ['ab', '=y'],
    ['ab', 'ba'],
    ['abcde', '===ed'],
    ['abcde', 'bcdex'],
    ['abcdefg', '====xyz'],
  ])('return within 5 seconds from %s to %s, past silent addresses', async (ids, places) => {
    const { sim, servers, move, joinAll, expectWhole } = await setUp(ids, DEFAULT_TIMEOUTS);
    const running = await move(places);
    const startMs = sim.world.scheduler.nowMs;
    const restarted = running.filter((one) => !servers.includes(one));
    const ended = await joinAll(restarted, addressesOf([...servers, ...running]));
    expect(await ended()).toEqual(restarted.map(() => null));
    expect(sim.world.scheduler.nowMs - startMs).toBeLessThan(5000);
    await expectWhole(running);
  });

  it('are an ordinary cluster afterwards, of which a majority can restart alone', async () => {
    const { move, joinAll, expectWhole } = await setUp();
    const all = await move('xyz');
    await (await joinAll(all, addressesOf(all)))();
    const two = await move('-yz', all);
    expect(await (await joinAll(two, addressesOf(all)))()).toEqual([null, null]);
    await expectWhole(two);
  });

  it('elect the server with the longest log, which is not joining', async () => {
    const { sim, servers, move, joinAll } = await setUp('ab');
    const [a = servers[0], b] = servers;
    b?.host.crash('kill');
    if (a === undefined) throw new Error('expected a server');
    await sim.call(a, () => a.apply('only on a').error());
    const running = await move('=y');
    expect(await (await joinAll(running.slice(1), [a.address]))()).toEqual([null]);
    expect(a.raft.state()).toBe(RaftState.Leader);
  });

  it('return without a cluster ID', async () => {
    const { move, joinAll, expectWhole } = await setUp();
    const all = await move('xyz');
    for (const { raft } of all) {
      const status = raft.status.bind(raft);
      vi.spyOn(raft, 'clusterID').mockReturnValue('');
      vi.spyOn(raft, 'status').mockImplementation(() => ({ ...status(), clusterID: '' }));
    }
    expect(await (await joinAll(all, addressesOf(all)))()).toEqual([null, null, null]);
    await expectWhole(all);
  });

  it.each(['cluster', 'admin'] as const)(
    "are not judged by another cluster's namesake that serves %s",
    async (serves) => {
      const { sim, servers, move, joinAll } = await setUp();
      const namesake = await sim.found('other', { id: 'c', serves });
      const running = await move('==z');
      await sim.restart(namesake, 'sim:c');
      expect(await (await joinAll(running.slice(2), addressesOf(servers)))()).toEqual([null]);
    },
  );

  it('close a move that the next leader knows only from its snapshot', async () => {
    const { sim, servers, joinAll } = await setUp();
    const [a, , c] = servers;
    if (a === undefined || c === undefined) throw new Error('expected three servers');
    const index = a.raft.status().configurationIndex;
    vi.spyOn(c.raft.access.moves, 'moveIndex').mockReturnValueOnce(index);
    await (await joinAll([c], []))();
    await sim.run(100);
    expect(a.raft.status().configurationIndex).toBeGreaterThan(index);
  });
});

describe('a move that loses its leader', () => {
  const indexOf = ({ raft }: RunningServer) => raft.status().configurationIndex;

  /** Moves c, and returns once the leader a has appended that. */
  async function movingC(options?: ServerOptions) {
    const cluster = await setUp('abc', options);
    const { sim, move, joinAll } = cluster;
    const [a, b, z] = await move('==z');
    if (a === undefined || b === undefined || z === undefined) throw new Error('expected three');
    const before = indexOf(a);
    const ended = await joinAll([z], ['sim:a', 'sim:b', 'sim:w']);
    await sim.until(() => indexOf(a) > before);
    return { ...cluster, a, b, z, ended, index: indexOf(a) };
  }

  it('heals if that leader moves too, while only it has the closing entry', async () => {
    const { sim, a, b, z, index, move, joinAll, expectWhole } = await movingC();
    await sim.until(() => indexOf(a) > index);
    sim.cut([a], [b, z]);
    await sim.run(100);
    const all = await move('wbz', [a, b, z]);
    expect(await (await joinAll(all, addressesOf(all)))()).toEqual([null, null, null]);
    await expectWhole(all);
  });

  it('does not wait for the silent leader once there is another', async () => {
    const { sim, a, b, z, ended, move, joinAll } = await movingC();
    const all = await move('w==', [a, b, z]);
    const startMs = sim.world.scheduler.nowMs;
    await (await joinAll(all.slice(0, 1), addressesOf(all)))();
    expect(await ended()).toEqual([null]);
    expect(sim.world.scheduler.nowMs - startMs).toBeLessThan(5000);
  });

  it('can go on without it, even if only the moved voter knows of the commit', async () => {
    const config = { ...DEFAULT_TIMEOUTS.config, leaderLeaseTimeout: 1000, maxAppendEntries: 1 };
    const { sim, a, b, z, ended, index } = await movingC({ config });
    const { network } = sim.world;
    sim.cut([a], [z]);
    network.cut(b.address, a.address);
    await sim.begin(a, () => [1, 2, 3].map(() => a.raft.apply(Uint8Array.of(65)).error()));
    await sim.until(() => b.raft.lastIndex() >= index + 3);
    network.heal();
    network.cut(a.address, b.address);
    await sim.until(() => z.raft.commitIndex() >= index);
    a.host.crash('power-loss');
    await sim.run(15_000);
    await sim.request(b, NAME_GONE, { clusterID: b.raft.clusterID(), ids: ['a'] });
    expect(await ended()).toEqual([null]);
  });
});

describe('voters beside a Go voter', () => {
  /** Forms a cluster of a, b and g, in which g has missed a write. */
  async function besideGo() {
    const cluster = await setUp('ab');
    const { sim, servers } = cluster;
    const [a] = servers;
    if (a === undefined) throw new Error('expected a server');
    const g = await sim.start('g', { serves: 'go' });
    await sim.call(a, () => a.raft.addVoter('g', g.address));
    await sim.run(100);
    g.host.crash('kill');
    await sim.call(a, () => a.raft.barrier());
    return { ...cluster, g };
  }

  it.each(['ba', 'xy'])('return from ab to %s', async (places) => {
    const { sim, g, move, joinAll, expectWhole } = await besideGo();
    const running = await move(places);
    const seeds = addressesOf([...running, await sim.restart(g)]);
    expect(await (await joinAll(running, seeds))()).toEqual([null, null]);
    await expectWhole(running);
  });

  it.each(['has moved', 'is empty', 'is not a seed'])('wait for it if it %s', async (problem) => {
    const { sim, g, move, joinAll } = await besideGo();
    const running = await move('xy');
    if (problem === 'is empty') g.host.wipe('kill');
    const go = await sim.restart(g, problem === 'has moved' ? 'sim:w' : g.address);
    const seeds = addressesOf(problem === 'is not a seed' ? running : [...running, go]);
    const [error] = await (await joinAll(running, seeds, 6000))();
    expect(error?.message).toContain('Missing: g');
  });

  it('cannot be told that it is gone while it runs', async () => {
    const { sim, g, move, joinAll } = await besideGo();
    const running = await move('xy');
    const [first = g] = running;
    await sim.restart(g);
    await joinAll(running, addressesOf(running));
    await sim.run(3000);
    const gone = { clusterID: first.raft.clusterID(), ids: ['g'] };
    await expect(sim.request(first, NAME_GONE, gone)).rejects.toThrow('g is running with its data');
  });
});

describe('a cloned cluster', () => {
  it('finds its originals, and does not campaign', async () => {
    const { sim, servers, joinAll, expectWhole } = await setUp();
    const clones = [];
    for (const one of servers) clones.push(await sim.copy(one, `clone-${one.id}`));
    const errors = await (await joinAll(clones, addressesOf(clones)))();
    await sim.run(3000);
    expect(errors.map((error) => error?.code)).toEqual(clones.map(() => 'ERR_ID_IN_USE'));
    expect(clones.map(({ raft }) => raft.state())).toEqual(clones.map(() => RaftState.Follower));
    await expectWhole(servers);
  });
});

describe('a moved cluster with a missing voter', () => {
  async function waiting(ids: string, places: string) {
    const cluster = await setUp(ids);
    const { sim, servers } = cluster;
    const running = await cluster.move(places);
    const restarted = running.filter((one) => !servers.includes(one));
    const [first] = running;
    if (first === undefined) throw new Error('expected a server');
    const nameGone = (...gone: string[]) =>
      sim.request(first, NAME_GONE, { clusterID: first.raft.clusterID(), ids: gone });
    return { ...cluster, running, restarted, first, nameGone };
  }

  it('elects nobody, and names the voter and the command', async () => {
    const { sim, running, first, joinAll } = await waiting('abc', 'xy-');
    const [error] = await (await joinAll(running, addressesOf(running), 6000))();
    expect(error?.message).toMatch(/Missing: c\. .*quorate members gone sim:x c"/);
    const { leader, rollCall } = await sim.request(first, STATUS, null);
    expect([leader, rollCall]).toMatchObject(['', { missing: ['c'], hasMajority: true }]);
  });

  it.each([
    ['abc', 'xy-', 'c'],
    ['abc', '=y-', 'c'],
    ['abc', 'cy-', 'c'],
    ['abcde', '=yz--', 'de'],
  ])('continues from %s to %s once an operator names %s', async (ids, places, gone) => {
    const { sim, running, restarted, first, joinAll, nameGone, expectWhole } = await waiting(
      ids,
      places,
    );
    const ended = await joinAll(restarted, addressesOf(running));
    await sim.run(3000);
    await nameGone(...gone);
    expect(listedOn(first)).toEqual(expect.arrayContaining(addressesOf(running)));
    expect(await ended()).toEqual(restarted.map(() => null));
    await expectWhole(running);
    expect(first.members).toEqual([...ids]);
  });

  it.each([
    ['abc', 'x--', 'bc', 'not a majority'],
    ['abc', 'xy-', 'b', 'b is running with its data at sim:y'],
    ['abc', 'xy-', 'd', 'not a voter'],
    ['abcde', 'xyz--', 'd', 'also missing: e'],
    ['abc', '==-', 'c', 'knows a leader'],
  ])('refuses to go from %s to %s without %s', async (ids, places, gone, reason) => {
    const { sim, running, restarted, first, joinAll, nameGone } = await waiting(ids, places);
    await joinAll(restarted, addressesOf(running));
    await sim.run(3000);
    const before = listedOn(first);
    await expect(nameGone(...gone)).rejects.toThrow(reason);
    await sim.run(3000);
    expect(listedOn(first)).toEqual(before);
  });

  it('refuses to go on without a voter that only the seeds omit', async () => {
    const { sim, restarted, joinAll, nameGone } = await waiting('abc', 'xy=');
    await joinAll(restarted, addressesOf(restarted));
    await sim.run(3000);
    await expect(nameGone('c')).rejects.toThrow('Add it to the seeds');
  });

  it('points to the data directory of a voter that runs empty', async () => {
    const { sim, running, joinAll } = await waiting('abc', 'xy-');
    const empty = await sim.start('z', { id: 'c' });
    const [error] = await (await joinAll(running, addressesOf([...running, empty]), 6000))();
    expect(error?.message).toContain('c runs at sim:z without its data');
  });

  it('continues beside an emptied voter, which is then readmitted', async () => {
    const { sim, servers, running, joinAll, nameGone, expectWhole } = await waiting('abc', 'xy-');
    const [, , c = running[0]] = servers;
    if (c === undefined) throw new Error('expected a server');
    c.host.wipe('kill');
    const all = [...running, await sim.restart(c)];
    const ended = await joinAll(all, addressesOf(all));
    await sim.run(3000);
    await nameGone('c');
    expect(await ended()).toEqual([null, null, null]);
    await expectWhole(all);
  });
});
