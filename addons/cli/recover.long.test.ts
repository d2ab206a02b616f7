import { mkdir, readdir, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { quorateWithInput } from '../../dev/fixtures/admin/admin-cluster.ts';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { Configuration, defaultConfig, newRaft, silentLogger, systemClock } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { newFileSnapshotStore } from '../../snapshot/index.ts';
import { recordStartupFailure } from '../../store/failure-file.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import {
  newInmemTransport,
  newMux,
  newTCPStreamLayer,
  newTCPTransport,
} from '../../transport/index.ts';
import type { TLSOptions } from '../../transport/stream/tls-stream-layer.ts';
import { serveAdmin } from '../admin/index.ts';
import { PROTOCOL_HEADER } from '../admin/protocol/frames.ts';
import { RequestClient } from '../admin/protocol/request-client.ts';
import { decodeBody, encodeBody } from '../admin/requests/bodies.ts';
import { PADDING_BYTES, STATUS } from '../admin/requests/status.ts';
import { findDataPaths } from '../admin/stored/data-paths.ts';
import { listSnapshots } from '../admin/stored/read-snapshots.ts';
import { replicatedMap, startReplica } from '../replica/index.ts';
import { withStores } from './survivor.ts';

const SOON = { timeout: GENEROUS_MS };
const FAST = { heartbeatTimeout: 300, electionTimeout: 300, leaderLeaseTimeout: 300 };
type Name = 'a' | 'b' | 'c';
const NAMES = ['a', 'b', 'c'] as const;
let directory = '';
let peers = { a: '', b: '', c: '' };

beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  peers = { a: await freeAddress(), b: await freeAddress(), c: await freeAddress() };
});

/** Runs `quorate recover`. A null `typed` simulates having no terminal. */
async function run(id: Name, flags: string[] = [], typed: string | null = null) {
  const args = ['recover', join(directory, id), ...flags];
  const { code, out, err } = await quorateWithInput(typed === null ? [] : [typed], ...args);
  return `${code}: ${[out, err].join('\n').trim()}`;
}

/** Runs a dry run, and checks that it touches no file. */
async function dryRun(id: Name, ...flags: string[]): Promise<string> {
  const data = join(directory, id);
  const changeTimes = async () => {
    const names = ['.', ...(await readdir(data, { recursive: true }))];
    return Promise.all(names.map(async (name) => [name, (await stat(join(data, name))).ctimeMs]));
  };
  const before = await changeTimes();
  const output = await run(id, ['--dry-run', ...flags]);
  expect(await changeTimes()).toEqual(before);
  return output;
}

async function startNode(id: Name, hasAdmin = true) {
  const store = await newLMDBStore({ path: join(directory, id, 'raft') });
  const snaps = await newFileSnapshotStore(join(directory, id), 2);
  const transport = await newTCPTransport(peers[id], null, 3, GENEROUS_MS);
  const config = { ...defaultConfig(), ...FAST, localID: id, logger: silentLogger };
  const fsm = new ListFSM();
  const raft = await newRaft(config, fsm, store, store, snaps, transport);
  if (hasAdmin) serveAdmin(raft);
  const stop = () => raft.shutdown({ transferLeadership: false }).then(() => store.close());
  onTestFinished(stop);
  return { raft, fsm, stop };
}

/** Writes a term and a snapshot. Without `clusterID`, this is what an import leaves. */
async function writeData(id: Name, servers: { id: string; address: string }[], clusterID?: string) {
  const store = await newLMDBStore({ path: join(directory, id, 'raft') });
  await store.setUint64(KEY_CURRENT_TERM, 2);
  await store.close();
  const snaps = await newFileSnapshotStore(join(directory, id), 2, silentLogger);
  const [, trans] = newInmemTransport('');
  const sink = await snaps.create(1, 100, 2, new Configuration(servers), 1, trans, clusterID);
  await new ListFSM().snapshot().persist(sink);
  await sink.close();
}

async function startOne(id: Name, tls?: TLSOptions) {
  const machine = replicatedMap<number, number>();
  const seen = [] as number[];
  const replica = await startReplica({
    cluster: 'test',
    id,
    peers,
    machine,
    data: join(directory, id),
    logger: silentLogger,
    config: FAST,
    ...(tls && { tls }),
    on: { apply: ({ index }) => void seen.push(index) },
  });
  onTestFinished(() => replica.close());
  return { replica, machine, seen };
}

describe('quorate recover', () => {
  it('recovers a replica past a corrupt snapshot only with --accept-data-loss', async () => {
    const start = async () => {
      const machine = replicatedMap<string, number>();
      const replica = await startReplica({
        cluster: 'test',
        id: 'a',
        peers: { a: peers.a },
        data: join(directory, 'a'),
        machine,
        logger: silentLogger,
        config: FAST,
      });
      onTestFinished(() => replica.close());
      return { replica, machine };
    };
    const { replica } = await start();
    await replica.init(GENEROUS_MS);
    for (const key of ['kept', 'lost']) {
      await replica.apply({ set: [key, 1] }, GENEROUS_MS);
      await replica.raft?.snapshot();
    }
    const oldID = replica.raft?.clusterID() ?? '';
    await replica.close();
    // The server compacts its log in the background, so it may not have done so yet.
    await withStores(await findDataPaths(join(directory, 'a')), async ({ logs }) =>
      logs.deleteRange(await logs.firstIndex(), await logs.lastIndex()),
    );
    const snapshots = join(directory, 'a', 'snapshots');
    const [newest] = await listSnapshots(snapshots);
    await truncate(join(snapshots, newest?.id ?? '', 'state.bin'), 1);
    // The snapshot does not explain this failure, so the recovery would run into it too.
    const [storeFile = ''] = (await findDataPaths(join(directory, 'a'))).stores;
    await recordStartupFailure(dirname(storeFile), new RaftError('ERR_STARTUP', 'restore threw'));
    expect(await run('a', ['--accept-data-loss', oldID])).toMatch(/^1: .*last run.*restore threw/s);
    await expect(start()).rejects.toMatchObject({ code: 'ERR_STATE_CORRUPT' });

    const advice = `to recover without entries \\d+ to \\d+, add --accept-data-loss ${oldID}$`;
    expect(await run('a', ['--yes'])).toMatch(new RegExp(`^1: bad: .*${advice}`, 's'));
    expect(await run('a', ['--accept-data-loss', 'typo'])).toMatch(/^1: .*from cluster typo/s);
    expect(await run('a', ['--cancel'])).toMatch(/^1: .*no recovery is pending/s);
    expect(await dryRun('a')).toMatch(/^1: /);
    expect(await dryRun('a', '--accept-data-loss', oldID)).toMatch(/^0: /);
    expect(await run('a', ['--accept-data-loss', oldID])).toMatch(/^0: .*gives up entries/s);
    const recovered = await start();
    await expect.poll(() => recovered.replica.ready, SOON).toBe(true);
    expect([recovered.machine.get('kept'), recovered.machine.get('lost')]).toEqual([1, undefined]);
    await recovered.replica.apply({ set: ['new', 1] }, GENEROUS_MS);
    expect(recovered.replica.raft?.clusterID().slice(8)).not.toBe(oldID.slice(8));
  });

  it('recovers a Raft node only after quorum loss and operator confirmation', async () => {
    const [a, b, c] = await Promise.all([startNode('a'), startNode('b'), startNode('c')]);
    const servers = NAMES.map((id) => ({ id, address: peers[id] }));
    await a.raft.bootstrapCluster(new Configuration(servers));
    const write = () => Promise.any([a, b, c].map(({ raft }) => raft.apply(utf8('kept'))));
    await expect.poll(write, SOON).toBeDefined();
    // A server stores the cluster ID only when it knows that its entry is committed.
    for (const { fsm } of [a, b, c]) await expect.poll(() => fsm.applied, SOON).toContain('kept');
    const oldID = a.raft.clusterID();
    expect(await run('a', ['--yes'])).toMatch(/^1: refused: .*do: stop the server first/s);
    expect(await run('a', ['--cancel'])).toMatch(/^1: refused: .*too late to cancel/s);
    await a.stop();
    expect(await run('a', ['--yes'])).toMatch(/^1: .*refused: .*start this server normally/s);
    expect(await dryRun('a')).toMatch(/^1: /);
    await Promise.all([b.stop(), c.stop()]);
    expect(await dryRun('a', '--yes')).toMatch(/^0: .*b at .*unreachable.*c at .*unreachable/s);
    expect(await dryRun('a', '--cancel')).toMatch(/^0: .*no recovery is pending/s);
    expect(await dryRun('a')).toMatch(/^0: .*split brain.*nothing was changed/s);
    expect(await run('a')).toMatch(
      /^2: a: last entry \d+ of term \d+, from 2.*\(b c\).*with --yes/s,
    );
    expect(await run('a', [], 'b')).toMatch(/^1: .*expected b c, got "b"/s);
    expect(await run('a', ['--cancel'])).toMatch(/^1: refused: no recovery is pending/);
    expect(await run('a', ['--yes', '--accept-data-loss', 'x'])).toMatch(/^1: .*from cluster x/);
    expect(await run('a', ['--yes'])).toMatch(/^0: .*will be lost.*split brain/s);
    expect(await dryRun('a', '--cancel')).toMatch(/^0: .*a recovery is pending/s);
    expect(await run('a', ['--cancel'])).toMatch(/^0: /);
    const unchanged = await startNode('a');
    expect(unchanged.raft.clusterID()).toBe(oldID);
    await unchanged.stop();
    const steps = new RegExp(
      `^0: .*old cluster ID: ${oldID}.*new ID.*their OLD data.*#recovering-from-quorum-loss`,
      's',
    );
    expect(await run('a', [], 'c, b')).toMatch(steps);
    const recovered = await startNode('a');
    expect(recovered.fsm.applied).toContain('kept');
    expect(recovered.raft.clusterID().slice(8)).toBe(oldID.slice(8));
    expect(await run('b', ['--yes'])).toMatch(/^1: .*a belongs to another cluster/s);
    await truncate(join(directory, 'c', 'raft', 'data.mdb'), 100);
    expect(await run('c', ['--yes'])).toMatch(/^1: .*the data is corrupt/s);
    await recovered.stop();
    const reset = (id: Name) =>
      quorateWithInput([], 'reset', join(directory, id), '--accept-data-loss', oldID);
    expect((await reset('a')).err).toMatch(/^refused: .*only\s+if\s+its\s+data\s+has\s+that\s+ID/s);
    expect((await reset('b')).code).toBe(0);
    expect((await reset('b')).out).toMatch(
      /nothing was reset.*check the path.*new ID.*--map.*will not bootstrap/s,
    );
  });

  it('requires a new address if the old cluster has no ID', async () => {
    await writeData(
      'a',
      NAMES.map((id) => ({ id, address: peers[id] })),
    );
    expect(await run('a', ['--yes'])).toMatch(/^0: .*do: start this server at a new address/s);
    // The runbook also covers an operator who moves the server only after its first start.
    for (let start = 0; start < 2; start += 1) {
      peers.a = await freeAddress();
      const { raft, stop } = await startNode('a');
      await expect.poll(() => raft.leaderWithID().id, SOON).toBe('a');
      if (start > 0) await raft.addVoter('a', peers.a);
      expect(raft.getConfiguration().configuration().servers).toMatchObject([{ address: peers.a }]);
      await stop();
    }
  });

  it('still warns about old servers if the survivor got an ID from an earlier attempt', async () => {
    const servers = NAMES.map((id) => ({ id, address: peers[id] }));
    await writeData('a', servers, '0123456789abcdef');
    expect(await run('a', ['--yes'])).toMatch(
      /^0: .*do: if .*removed Go server, start this server at a new address/s,
    );
  });

  it('refuses while the replacement of a member is running', async () => {
    await writeData('a', [
      { id: 'a', address: peers.a },
      { id: 'replaced', address: peers.b },
    ]);
    await writeData('b', [{ id: 'b', address: peers.b }]);
    const b = await startNode('b');
    expect(await run('a', ['--yes'])).toMatch(
      `status ${peers.b}". If that is this cluster, do not`,
    );
    await b.stop();
    expect(await dryRun('a')).toMatch(/^0: .*no recovery is pending/s);
  });

  it('rejects a directory without data', async () => {
    await mkdir(join(directory, 'a'));
    expect(await run('a', ['--yes'])).toMatch(/^2: .*found neither/);
    await (await startNode('a')).stop();
    expect(await run('a', ['--yes'])).toBe('1: refused: this server has no cluster data');
  });

  it('recovers a replica over TLS; an empty one joins it, and an old one does not', async () => {
    const member = await (await TestCA.create('raft')).member({ names: ['member'] });
    const tls = { ...member, serverName: 'member' };
    const flags = ['--tls-server-name', 'member'];
    for (const name of ['ca', 'cert', 'key'] as const) {
      await writeFile(join(directory, name), String(tls[name]));
      flags.push(`--tls-${name}`, join(directory, name));
    }
    const before = await Promise.all([startOne('a', tls), startOne('b', tls), startOne('c', tls)]);
    const [{ replica: first }] = before;
    await first.init(GENEROUS_MS);
    // A promotion that commits during the snapshot would fail it with ERR_SNAPSHOT_TOO_EARLY.
    await expect.poll(() => before.every(({ replica }) => replica.ready), SOON).toBe(true);
    for (let key = 0; key < 30; key += 1) {
      await first.apply({ set: [key, key] }, GENEROUS_MS);
      if (key === 9) await first.raft?.snapshot();
    }
    const { token } = await first.lock('job', { ttl: 1000 });
    await Promise.all(
      before.map(({ replica }) => replica.raft?.shutdown({ transferLeadership: false })),
    );
    await Promise.all(before.map(({ replica }) => replica.stopped));
    await rm(join(directory, 'b'), { recursive: true });
    const b = await startOne('b', tls);
    expect(await dryRun('a', ...flags)).toMatch(/^0: .*b at \S+ running without data/s);
    const output = await run('a', flags, 'c');
    expect(output).not.toContain('start this server at a new address');
    expect(output).toMatch(/^0: .*b at \S+ running without data.*#recovering-from-quorum-loss/s);
    const a = await startOne('a', tls);
    await b.replica.sync(GENEROUS_MS);
    const c = await startOne('c', tls);
    const lock = await b.replica.lock('job');
    await lock.release();
    expect(lock.token).toBeGreaterThan(token);
    expect([a.machine.size, b.machine.size]).toEqual([30, 30]);
    expect([a.seen.length, new Set(a.seen).size]).toEqual([20, 20]);
    expect(c.replica.ready).toBe(false);
    expect(c.replica.raft?.clusterID()).not.toBe(a.replica.raft?.clusterID());
    expect(a.replica.raft?.getConfiguration().configuration().servers).toHaveLength(2);
  });
});

it('serves status from a Raft node only with serveAdmin, and rejects replica requests', async () => {
  await Promise.all([startNode('a'), startNode('b', false)]);
  const layer = newMux(await newTCPStreamLayer('127.0.0.1:0', null)).layer(PROTOCOL_HEADER);
  const client = new RequestClient({ layer, clock: systemClock });
  onTestFinished(() => client.close().then(() => layer.close()));
  const ask = (id: Name, kind = STATUS.kind, body = '') =>
    client.call(peers[id], kind, encodeBody(body), GENEROUS_MS);
  for (const response of await Promise.all([ask('a'), ask('a'), ask('a')])) {
    expect(decodeBody('status', response, STATUS.readResult)).toMatchObject({
      id: 'a',
      role: 'Follower',
      hasData: false,
    });
  }
  await expect(ask('a', 1)).rejects.toThrow('a newRaft() node');
  await expect(ask('a', STATUS.kind, 'x'.repeat(2 * PADDING_BYTES))).rejects.toThrow(peers.a);
  await expect(ask('b')).rejects.toThrow('without a response');
});
