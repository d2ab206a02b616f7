import { existsSync } from 'node:fs';
import fs, { mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { quorate, raftCluster } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import {
  flipBit,
  recordTargets,
  snapshotTargets,
} from '../../../dev/processes/faults/corruption.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { seededRandom } from '../../../internal/random.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { durableMap, needsReset, resetReplica, startReplica } from '../index.ts';

const config = {
  trailingLogs: 0,
  heartbeatTimeout: 300,
  electionTimeout: 300,
  leaderLeaseTimeout: 300,
};

/** Starts `durableMap` replicas and applies two writes, snapshotting each replica in between. */
async function cluster(ids: string, mapOf = (data: string) => join(data, 'map'), given = {}) {
  const directory = await temporaryDirectory(onTestFinished);
  const peers: Record<string, string> = { ...given };
  for (const id of ids) peers[id] ??= await freeAddress();
  const dataOf = (id: string) => join(directory, id);
  const optionsOf = (id: string) => {
    const machine = durableMap<string, string>(mapOf(dataOf(id)));
    return {
      id,
      cluster: 'orders',
      peers,
      data: dataOf(id),
      machine,
      logger: silentLogger,
      config,
    };
  };
  const start = async (id: string) => {
    const options = optionsOf(id);
    const replica = await startReplica(options);
    onTestFinished(() => replica.close());
    return { replica, map: options.machine };
  };
  const all = await Promise.all([...ids].map(start));
  await all[0]?.replica.init(GENEROUS_MS);
  for (const { replica } of all) await waitFor('ready', async () => replica.ready);
  for (const key of ['first', 'second']) {
    await all[0]?.replica.apply({ set: [key, ids] }, GENEROUS_MS);
    for (const { replica } of all) await replica.sync(GENEROUS_MS);
    if (key === 'first') for (const { replica } of all) await replica.raft?.snapshot();
  }
  const clusterID = all[0]?.replica.raft?.clusterID() ?? '';
  const stop = (names: string) =>
    Promise.all(
      all.filter(({ replica }) => names.includes(replica.id)).map((one) => one.replica.close()),
    );
  return { dataOf, peers, clusterID, optionsOf, start, stop };
}

async function corrupt(data: string, name: string): Promise<void> {
  const log = join(data, 'raft', 'log');
  if (name === 'segment')
    return rm(join(log, (await readdir(log)).find((n) => n.startsWith(name)) ?? ''));
  if (name === 'data.mdb') return rm(join(data, 'raft', name));
  if (name === 'map-1.mdb') {
    const file = join(data, 'map', name);
    const bytes = await fs.readFile(file);
    // Keep LMDB's two meta pages and zero the data pages that follow.
    return fs.writeFile(file, bytes.fill(0, 2 * bytes.readUInt32LE(48)));
  }
  const targets = name === 'snapshot' ? await snapshotTargets(data) : await recordTargets(data);
  const target = targets.find((one) => name === 'snapshot' || one.name.includes(name));
  if (target === undefined) throw new Error(`expected ${name} in ${targets.map((t) => t.name)}`);
  await flipBit(target, seededRandom(1));
}

const filesIn = async (path: string) => (await readdir(path, { recursive: true })).sort();

/** Calls `fail` before every rename except the reset marker's. */
function beforeRename(fail: (from: string) => void): () => void {
  const rename = fs.rename;
  const spy = vi.spyOn(fs, 'rename').mockImplementation(async (from, to) => {
    if (!String(from).endsWith('.tmp')) fail(String(from));
    await rename(from, to);
  });
  syncBuiltinESMExports();
  const restore = () => {
    spy.mockRestore();
    syncBuiltinESMExports();
  };
  onTestFinished(restore);
  return restore;
}

describe('a replica with corrupt data', () => {
  it.each(['segment', 'data.mdb', 'CurrentTerm', 'snapshot', 'map-1.mdb'])(
    'starts after a reset: %s',
    async (name) => {
      const { dataOf, optionsOf, start, stop } = await cluster('abc');
      await stop('c');
      await corrupt(dataOf('c'), name);
      await mkdir(join(dataOf('c'), 'uploads'));
      const before = await filesIn(dataOf('c'));
      const error = await start('c').catch((thrown) => thrown);
      expect([needsReset(error), error.message]).toEqual([
        true,
        expect.stringContaining(`quorate reset ${dataOf('c')}`),
      ]);
      expect(await filesIn(dataOf('c'))).toEqual(before);
      const { movedTo, databases } = await waitFor('a leader', () => resetReplica(optionsOf('c')));
      expect([movedTo.length, databases]).toEqual([1, []]);
      const stays = /^uploads|owner$/;
      expect(await filesIn(movedTo[0] ?? '')).toEqual(before.filter((path) => !stays.test(path)));
      const { replica, map } = await start('c');
      await waitFor('ready', async () => replica.ready);
      expect([map.get('first'), map.get('second')]).toEqual(['abc', 'abc']);
    },
  );

  it('keeps its data if a majority is corrupt, and rejoins after `recover`', async () => {
    const { dataOf, start, stop } = await cluster('abc');
    await stop('abc');
    const { replica } = await start('a');
    for (const id of 'bc') {
      await corrupt(dataOf(id), 'segment');
      const before = await filesIn(dataOf(id));
      await expect(start(id)).rejects.toSatisfy(needsReset);
      const { code, err } = await quorate('reset', dataOf(id));
      expect([code, err]).toEqual([
        1,
        expect.stringMatching(/a is not the leader.*#recovering-from-quorum-loss/s),
      ]);
      expect(await filesIn(dataOf(id))).toEqual(before);
    }
    await replica.close();
    expect(await quorate('recover', dataOf('a'), '--yes')).toMatchObject({ code: 0 });
    await start('a');
    const [, acceptDataLoss = ''] =
      /--accept-data-loss (\w+)/.exec((await quorate('reset', dataOf('b'))).err) ?? [];
    const out = expect.stringMatching(/do not start this one yet.*#all-data-is-gone/);
    expect(await quorate('reset', dataOf('b'), '--accept-data-loss', acceptDataLoss)).toMatchObject(
      {
        code: 0,
        out,
      },
    );
    const b = await start('b');
    await waitFor('ready', async () => b.replica.ready);
    expect(b.map.get('second')).toBe('abc');
  });

  it("keeps its data if another cluster has taken over a peer's address", async () => {
    const { dataOf, peers, optionsOf, start, stop } = await cluster('ac');
    await stop('ac');
    await corrupt(dataOf('c'), 'segment');
    const other = await cluster('a', undefined, { a: peers['a'] });
    const before = await filesIn(dataOf('c'));
    await expect(start('c')).rejects.toSatisfy(needsReset);
    await expect(resetReplica(optionsOf('c'))).rejects.toThrow(
      `a is in cluster ${other.clusterID}`,
    );
    expect(await filesIn(dataOf('c'))).toEqual(before);
  });
});

describe('quorate reset', () => {
  it('rejects a running server, and a parent or child of a data directory', async () => {
    const { dataOf, clusterID, stop } = await cluster('a');
    const reset = async (path: string) =>
      (await quorate('reset', path, '--accept-data-loss', clusterID)).err;
    expect(await reset(dataOf('a'))).toContain('stop the server first');
    await stop('a');
    for (const path of [dirname(dataOf('a')), join(dataOf('a'), 'raft')]) {
      expect(await reset(path)).toContain('expected the data directory of one server');
    }
  });

  it('resumes an interrupted reset and blocks startup until it completes', async () => {
    const { dataOf, clusterID, start, stop } = await cluster('a');
    await stop('a');
    const before = (await filesIn(dataOf('a'))).filter((path) => !path.endsWith('owner'));
    let outcome = { code: 2, out: '' };
    let flags = ['--accept-data-loss', clusterID];
    for (let renames = 0; outcome.code !== 0; renames = 1) {
      const restore = beforeRename(() => {
        if (renames-- === 0) throw new Error('killed');
      });
      outcome = await quorate('reset', dataOf('a'), ...flags).finally(restore);
      flags = [];
      if (outcome.code === 0) break;
      await expect(start('a')).rejects.toMatchObject({ code: 'ERR_RESET_INCOMPLETE' });
    }
    const [, movedTo = ''] = /now been completed\nmoved: to (.*)/.exec(outcome.out) ?? [];
    expect(await filesIn(movedTo)).toEqual(before);
    expect((await start('a')).map.size).toBe(0);
  });

  it('falls back to copying across file systems', async () => {
    const { dataOf, clusterID, optionsOf, stop } = await cluster('a');
    await stop('a');
    beforeRename(() => {
      throw Object.assign(new Error('another disk'), { code: 'EXDEV' });
    });
    const { movedTo } = await resetReplica({ ...optionsOf('a'), acceptDataLoss: clusterID });
    expect(await quorate('verify', movedTo[0] ?? '')).toMatchObject({ code: 0 });
    expect(await filesIn(join(dataOf('a'), 'raft'))).toEqual(['owner']);
  });

  it('moves an external map only with --map, and blocks startup until then', async () => {
    const { dataOf, clusterID, start, stop } = await cluster('a', (data) => `${data}-map`);
    const data = dataOf('a');
    const map = `${dataOf('a')}-map`;
    await stop('a');
    expect((await quorate('reset', data, '--accept-data-loss', clusterID)).out).toContain(
      '(the main one)',
    );
    await expect(start('a')).rejects.toThrow(/the log of this replica is missing.*--map/);
    expect((await quorate('reset', data, '--map', data)).err).toContain(
      'not a durableMap directory',
    );
    expect((await quorate('reset', data, '--map', map)).err).toContain(
      '--accept-data-loss unknown',
    );
    await quorate('reset', data, '--map', map, '--accept-data-loss', 'unknown');
    expect((await start('a')).map.size).toBe(0);
  });

  it('removes a standalone Raft node from its cluster', async () => {
    const nodes = await raftCluster();
    const [leader, follower] = await nodes.roles();
    await waitFor('its ID', async () => nodes.server(follower).raft.clusterID() !== '');
    await nodes.stop(follower);
    const reset = async () => (await quorate('reset', nodes.directories[follower])).out || false;
    expect(await waitFor('the reset', reset)).toMatch(
      /has been removed from the cluster.*a new ID.*#reset-a-server/s,
    );
    expect(
      nodes
        .server(leader)
        .raft.status()
        .members.map(({ id }) => id),
    ).not.toContain(follower);
    expect((await nodes.start(follower)).raft.lastIndex()).toBe(0);
  });
});

it('resets a custom store, moves its map files, and lists the other databases', async () => {
  const { dataOf, clusterID: acceptDataLoss, optionsOf, stop } = await cluster('a');
  await stop('a');
  const { data, ...options } = optionsOf('a');
  const wal = await newWALStore({ path: join(data, 'raft') });
  onTestFinished(() => wal.close());
  const store = Object.assign(wal, { snapshots: await newFileSnapshotStore(data, 2) });
  const given = {
    ...options,
    store,
    moveAside: vi.fn(),
    machines: { sql: new SimulatedDatabase().machine() },
  };
  await expect(resetReplica(given)).rejects.toMatchObject({ code: 'ERR_RESET_REJECTED' });
  expect(await resetReplica({ ...given, acceptDataLoss })).toMatchObject({ databases: ['sql'] });
  expect(given.moveAside).toHaveBeenCalledOnce();
  expect(existsSync(join(dataOf('a'), 'map', 'map-1.mdb'))).toBe(false);
});

it('aborts a reset on an unreadable file instead of treating it as corrupt', async () => {
  const { dataOf, clusterID: acceptDataLoss, optionsOf, stop } = await cluster('a');
  await stop('a');
  const snapshots = join(dataOf('a'), 'snapshots');
  const meta = join(snapshots, (await readdir(snapshots))[0] ?? '', 'meta.json');
  await rm(meta);
  await symlink(meta, meta); // opening it fails with ELOOP, even for root
  await expect(resetReplica({ ...optionsOf('a'), acceptDataLoss })).rejects.toMatchObject({
    code: 'ELOOP',
  });
});
