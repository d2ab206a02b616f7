import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  quorate,
  quorateWithInput,
  raftCluster,
  waitingReplicas,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { defaultConfig, silentLogger as logger, newRaft } from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { MockFSM } from '../../../testing/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { serveCluster } from '../../cluster/index.ts';
import { Connection } from '../connection.ts';

async function open(id: string, directory: string, address: string) {
  const [store, fsm] = [await newWALStore({ path: `${directory}/raft` }), new MockFSM()];
  const snapshots = await newFileSnapshotStore(directory, 2);
  const transport = await newTCPTransport(address, null, 3, GENEROUS_MS);
  const config = { ...defaultConfig(), localID: id, leaderLeaseTimeout: 1000, logger };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  async function stop() {
    await raft.shutdown({ transferLeadership: false });
    await store.close();
  }
  onTestFinished(stop);
  return { id, directory, address, fsm, raft, stop };
}

async function start(id: string, directory: string, address: string) {
  const server = await open(id, directory, address);
  return { ...server, cluster: serveCluster(server.raft) };
}

type Server = Awaited<ReturnType<typeof start>>;
const addressesOf = (servers: readonly Server[]) => servers.map(({ address }) => address);

function pick(servers: readonly Server[], id: string): Server {
  const server = servers.find((one) => one.id === id);
  if (server === undefined) throw new Error(`expected a server ${id}`);
  return server;
}

/**
 * Forms a cluster with one write, and restarts each server at its place: a new address for 'x', the
 * address that the server with that ID had, or nowhere for '-'. Resolves once all know what is missing.
 */
async function moved(ids: string, places: string) {
  const root = await temporaryDirectory(onTestFinished);
  const before: Server[] = [];
  for (const id of ids) before.push(await start(id, `${root}/${id}`, await freeAddress()));
  await pick(before, 'a').cluster.init(addressesOf(before));
  for (const { cluster } of before) await cluster.join(addressesOf(before));
  await pick(before, 'a').cluster.apply(Uint8Array.of(1));
  for (const { cluster } of before) await cluster.readIndex();
  await Promise.all(before.map(({ stop }) => stop()));
  const running: Server[] = [];
  for (const [at, { id, directory }] of before.entries()) {
    const place = places.charAt(at);
    if (place === '-') continue;
    const address = place === 'x' ? await freeAddress() : pick(before, place).address;
    running.push(await start(id, directory, address));
  }
  const joins = running.map(({ cluster }) => cluster.join(addressesOf(running)).error());
  await Connection.use({}, async (connection) => {
    for (const one of running) {
      const found = async () => (await connection.call(one, STATUS, null)).rollCall?.found.length;
      await expect.poll(found).toBe(running.length);
    }
  });
  return { before, running, joins, at: pick(running, 'a').address };
}

/** Runs the CLI without a terminal. Returns the exit code and all output. */
async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await quorate(...args);
  return `${code}: ${out}${err}`;
}

describe('a moved cluster whose other voters are a majority', () => {
  it.each([
    ['abc', 'xx-', ['c']],
    ['abc', 'ax-', ['c']],
    ['abc', 'ca-', ['c']],
    ['abcde', 'axx--', ['d', 'e']],
  ])('continues from %s at %s with every write', async (ids, places, gone) => {
    const { running, joins, at } = await moved(ids, places);
    for (const { address } of running) {
      const { code, out } = await quorate('status', address, '--json');
      const { findings, servers } = JSON.parse(out);
      expect(code).toBe(3);
      expect(findings).toMatchObject([
        ...gone.map((id) => ({ code: 'server-down', id })),
        { code: 'voters-moved', cause: expect.stringContaining(`waits for ${gone.join(', ')}.`) },
      ]);
      expect(out).toContain(`quorate members gone ${address} ${gone.join(' ')}\``);
      expect(out).not.toMatch(/recover/);
      expect(servers.slice(0, running.length)).toMatchObject(
        running.map(({ id, address }) => ({ id, address, role: 'WAITING' })),
      );
    }

    const pasted = `${gone.join(', ')}\r`.split(' ');
    expect(await run('members', 'gone', ` ${at}`, ...pasted, '--yes')).toMatch(
      /^(?!.*No writes)0: .*GONE.*done: .*is still a voter.*members remove/s,
    );
    for (const id of gone) expect(await run('members', 'remove', at, id, '-y')).toMatch(/^0: /);
    expect(await Promise.all(joins)).toEqual(running.map(() => null));
    for (const { cluster } of running) await cluster.readIndex();
    expect(running.map(({ fsm }) => fsm.logs().length)).toEqual(running.map(() => 1));
    expect(await run('members', 'gone', at, ...gone, '-y')).toMatch(
      /^1: refused: . is the leader.*members remove/s,
    );
  });

  it('restarts afterward as an ordinary cluster, although the voter is still missing', async () => {
    const { running, joins, at } = await moved('abc', 'xx-');
    expect(await quorateWithInput([true], 'members', 'gone', at, 'c')).toMatchObject({ code: 0 });
    await Promise.all(joins);
    await Promise.all(running.map(({ stop }) => stop()));
    const again = await Promise.all(
      running.map((one) => start(one.id, one.directory, one.address)),
    );
    for (const { cluster, fsm, raft } of again) {
      await cluster.join(addressesOf(again));
      await cluster.readIndex();
      expect([fsm.logs().length, raft.status().members.length]).toEqual([1, 3]);
    }
  });

  it('changes nothing unless the operator names exactly the missing voters, and agrees', async () => {
    const { before, running, at } = await moved('abcde', 'axx--');
    const gone = (...args: string[]) => run('members', 'gone', at, ...args);
    expect(await gone('d', 'e', '--dry-run', '-y')).toMatch(/^0: .*older backup.*nothing was/s);
    expect(await gone('d', 'e')).toMatch(/^2: .*add --yes/s);
    expect(await quorateWithInput([false], 'members', 'gone', at, 'd,e', 'd')).toMatchObject({
      code: 1,
      err: 'Continue without d, e?\nNothing was changed.',
    });
    expect(await gone('d', '-y')).toMatch(/^1: refused: also missing: e\n.* d e$/);
    expect(await gone('b', 'd', 'e', '-y')).toMatch(/^1: refused: b is running with its data/);
    expect(await gone('f', '-y')).toMatch(/^1: refused: expected one of the members .*, got f/);
    expect(await gone('', '-y')).toMatch(/^1: refused: expected the ID of a voter/);
    expect(await gone('-y')).toMatch(/^2: .*missing required argument/);

    // The roll call cannot see a voter that speaks only Raft, as a Go server does.
    const { directory, address } = pick(before, 'd');
    await open('d', directory, address);
    expect(await gone('d', 'e', '-y')).toMatch(/^1: refused: running, but not found by join.*: d/);
    expect(await run('status', at)).not.toMatch(/members\s+gone|recover/);
    expect(await run('members', 'gone', address, 'e', '-y')).toMatch(/^1: .*is a Go server/);
    expect(running.map(({ raft }) => raft.status().leader)).toEqual(['', '', '']);
  });

  it('reports an unknown outcome if no leader is elected in time', async () => {
    const { running, at } = await moved('abc', 'xx-');
    for (const { raft } of running) vi.spyOn(raft.access.moves, 'offer').mockReturnValue();
    expect(await run('members', 'gone', at, 'c', '-y', '--timeout', '1')).toMatch(
      /^4: .*unknown: the voters may still elect a leader/s,
    );
  });

  it('relays a request to the address at which a member was found', async () => {
    const { running } = await moved('abc', 'xx-');
    const route = { to: pick(running, 'b'), via: pick(running, 'a') };
    const status = await Connection.use({}, (one) => one.callVia(route, STATUS, null, GENEROUS_MS));
    expect(status.address).toBe(route.to.address);
  });

  it('is not recovered if a listed address leads to the moved voters', async () => {
    const { running } = await moved('abcde', 'axx--');
    const c = pick(running, 'c');
    await c.stop();
    expect(await run('recover', c.directory, '--yes')).toMatch(/^1: .*3 of 5 voters have their/s);
  });

  it('is not recovered without a warning that its voters may have moved', async () => {
    const a = pick((await moved('abc', 'xx-')).running, 'a');
    await a.stop();
    expect(await run('recover', a.directory)).toMatch(/^2: .*with a new address is not lost/s);
  });
});

describe('members gone', () => {
  it('refuses a minority, for which status still offers a recovery', async () => {
    const { at } = await moved('abc', 'x--');
    expect(await run('members', 'gone', at, 'b', 'c', '-y')).toMatch(/^1: .*not a majority/);
    const status = await run('status', at, '--json');
    expect(status).toMatch(/^3: .*voters-moved.*quorum-lost.*recover from a/);
    expect(status).not.toContain('members gone');
  });

  it('refuses a node that reports no roll call, as an older release does', async () => {
    const cluster = await raftCluster();
    await cluster.stop('b', 'c');
    expect(await run('members', 'gone', cluster.addresses.a, 'b', 'c', '-y')).toMatch(
      /^1: refused: a knows of no moved voter.*older release/s,
    );
  });

  it('refuses a replica', async () => {
    const { addresses } = await waitingReplicas();
    expect(await run('members', 'gone', addresses.a, 'c', '-y')).toMatch(/^1: .*a is a replica/);
  });
});
