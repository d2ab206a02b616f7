import { describe, expect, it } from 'vitest';
import { applyMany } from '../../../dev/fixtures/behavior.ts';
import { voters } from '../../../dev/fixtures/core.ts';
import { diskSnapshots, stoppedNode, storeSnapshot } from '../../../dev/fixtures/recovery.ts';
import { ListFSM, TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { parsePeersJSON } from '../../../store/peers-json.ts';
import { Configuration } from '../../configuration.ts';
import { KNOWN_SERVERS } from '../../core/identity/known-servers.ts';
import type { BatchingFSM, ConfigurationStore } from '../../ports/fsm.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';
import { KEY_CURRENT_TERM, readRecord, writeRecord } from '../../ports/stable.ts';
import { recoverCluster } from '../../recover-cluster.ts';

function recover(node: TestNode, configuration: Configuration, fsm = node.fsm): Promise<void> {
  const { config, store, snaps, transport } = node;
  return recoverCluster(config, fsm, store, store, snaps, transport, configuration);
}

describe('recoverCluster', () => {
  // Go: TestRaft_RecoverCluster_NoState
  it('rejects a node with no existing state', async () => {
    const node = new TestCluster().add();
    await expect(recover(node, voters('a'))).rejects.toThrow(
      'refused to recover cluster with no initial state, this is probably an operator error',
    );
    expect(await node.snaps.list()).toEqual([]);
  });

  it('rejects an emptied voter that has only learned a term', async () => {
    const node = new TestCluster().add();
    await node.store.setUint64(KEY_CURRENT_TERM, 7);
    await expect(recover(node, voters('a'))).rejects.toMatchObject({
      code: 'ERR_RECOVER',
      message: expect.stringContaining('no entries or snapshots'),
    });
    expect(await node.snaps.list()).toEqual([]);
  });

  // Go: TestRaft_RecoverCluster
  it.each([0, 4, 25])('preserves %i commands, and the cluster restarts', async (count) => {
    const config = { trailingLogs: 10, snapshotThreshold: 5 };
    const snaps = await Promise.all([diskSnapshots(), diskSnapshots(), diskSnapshots()]);
    const cluster = await new TestCluster().start(3, (i) => {
      const [own] = snaps.slice(i);
      return own === undefined ? { config } : { config, snaps: own };
    });
    const leader = await cluster.leader();
    await applyMany(cluster, leader, count);
    await cluster.waitForConvergence(count);
    const configuration = leader.raft.getConfiguration().configuration();
    await cluster.close();
    for (const node of cluster.nodes) {
      const before = (await node.snaps.list()).length;
      node.prepareRestart();
      await recover(node, configuration);
      expect((await node.snaps.list()).length).toBe(before + 1);
      expect(await node.store.firstIndex()).toBe(0);
      expect(await node.store.lastIndex()).toBe(0);
      node.prepareRestart();
    }
    cluster.connect();
    for (const node of cluster.nodes) await node.start();
    await cluster.leader();
    await cluster.waitForConvergence(count);
    for (const { raft } of cluster.nodes) {
      expect(raft.getConfiguration().configuration()).toEqual(configuration);
    }
    await cluster.close();
  });

  it('writes a snapshot of the whole log with the new configuration', async () => {
    const { node, store, snaps } = await stoppedNode();
    await recover(node, voters('a', 'c'));
    expect(node.applied).toHaveLength(3);
    const [meta] = await snaps.list();
    expect(meta).toMatchObject({ version: 1, index: 4, term: 2, configurationIndex: 1 });
    expect(meta?.configuration).toEqual(voters('a', 'c'));
    expect(store.writes).toEqual([
      'KnownServers={"isNew":false,"voters":[],"leftOut":{"ids":["b"],"index":1,"isEnforced":true}}',
      'NeededSnapshot={"index":4,"term":2}',
      'delete 1-4',
    ]);
    expect(node.fsm instanceof ListFSM && node.fsm.released).toBe(1);
  });

  it('rejects the old voters if it is repeated after it has stored only its snapshot', async () => {
    const { node, store, snaps } = await stoppedNode();
    await writeRecord(store, KNOWN_SERVERS, { isNew: false, voters: ['b', 'c'] });
    const { set } = store;
    store.set = fail;
    await expect(recover(node, voters('a', 'c'))).rejects.toThrow('known servers: bad');
    expect(await snaps.list()).toHaveLength(1);
    store.set = set;
    node.prepareRestart();
    await recover(node, voters('a', 'c'));
    const known = await readRecord(store, KNOWN_SERVERS);
    expect(known?.leftOut).toEqual({ ids: ['b'], index: 1, isEnforced: true });
  });

  it.each([
    ['a', 0],
    ['ac', 1],
  ])('warns about old servers only for a list of several: %s', async (members, count) => {
    const { node } = await stoppedNode();
    await recover(node, voters(...members));
    const warnings = node.lines.filter((line) => line.startsWith('warn: recovering several'));
    expect(warnings).toHaveLength(count);
  });

  it('recovers a node that has only snapshots copied from another node', async () => {
    const cluster = new TestCluster();
    const snaps = await diskSnapshots();
    await storeSnapshot(snaps, 3, 2, ['one', 'two']);
    const node = cluster.add({ snaps });
    // A wrong path for the log store looks the same.
    await expect(recover(node, voters('a'))).rejects.toThrow(/no log or term.*acceptDataLoss/);
    const { config, fsm, store, transport } = node;
    const options = { acceptDataLoss: true };
    await recoverCluster(config, fsm, store, store, snaps, transport, voters('a'), options);
    // A leader must never append in a term lower than the snapshot's.
    expect(await node.store.getUint64(KEY_CURRENT_TERM)).toBe(2);
    node.prepareRestart();
    cluster.connect();
    await node.start();
    const leader = await cluster.leader();
    expect(leader.raft.currentTerm()).toBeGreaterThan(2);
    await cluster.close();
  });

  it('replays only commands, using apply() even if the FSM has optional methods', async () => {
    class ExtendedFSM extends ListFSM implements BatchingFSM, ConfigurationStore {
      readonly others: string[] = [];
      applyBatch(): unknown[] {
        this.others.push('applyBatch');
        return [];
      }
      storeConfiguration(): void {
        this.others.push('storeConfiguration');
      }
    }
    const { node } = await stoppedNode();
    const fsm = new ExtendedFSM();
    await recover(node, voters('a'), fsm);
    expect([fsm.indexes, fsm.others]).toEqual([[2, 3, 4], []]);
  });

  it('starts from the newest snapshot that can be read', async () => {
    const { node, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 2, 2, ['two']);
    await storeSnapshot(snaps, 3, 2, ['three']);
    const { open } = snaps;
    snaps.open = (id) =>
      id.startsWith('2-3-') ? Promise.reject(new Error('torn')) : open.call(snaps, id);
    await recover(node, voters('a'));
    expect(node.applied[0]).toBe('two');
    expect(node.applied).toHaveLength(3);
    const [meta] = await snaps.list();
    expect([meta?.index, meta?.term]).toEqual([4, 2]);
  });

  it('fails if no snapshot can be read', async () => {
    const { node, store, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 3, 2, ['three']);
    snaps.open = () => Promise.reject(new Error('torn'));
    await expect(recover(node, voters('a'))).rejects.toThrow(
      'failed to restore any of the available snapshots',
    );
    expect([store.writes, (await snaps.list()).length]).toEqual([[], 1]);
  });

  // Go: hashicorp/raft#85
  it('rejects a gap between the snapshot and the log, and changes nothing', async () => {
    const { node, store, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 1, 1, []);
    store.inner.deleteRange(1, 3);
    await expect(recover(node, voters('a'))).rejects.toThrow('entries 2 to 3 are missing');
    expect([store.writes, (await snaps.list()).length]).toEqual([[], 1]);
  });

  it.each(['state.bin', 'meta.json'])(
    'does not fall back to an older snapshot and lose entries if the latest has a corrupt %s',
    async (file) => {
      const { node, store, snaps, files } = await stoppedNode();
      for (const index of [2, 4]) await storeSnapshot(snaps, index, 2, [`up to ${index}`]);
      store.inner.deleteRange(1, 4);
      const [newest] = await snaps.list();
      await (await files.create(`base/snapshots/${newest?.id}/${file}`)).write(utf8('{'));
      await expect(recover(node, voters('a'))).rejects.toThrow(
        /cannot be read, the previous snapshot ends at 2, and the log does not have entry 4 of term 2/,
      );
    },
  );

  // Go: hashicorp/raft#697
  it('does not replay a log that conflicts with the latest snapshot', async () => {
    const { node, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 3, 3, ['of another leader']);
    await recover(node, voters('a'));
    expect(node.applied).toEqual(['of another leader']);
    const [meta] = await snaps.list();
    expect([meta?.index, meta?.term]).toEqual([3, 3]);
  });

  it('does not delete from an empty log', async () => {
    const { node, store, snaps } = await stoppedNode();
    await storeSnapshot(snaps, 4, 2, ['four']);
    store.inner.deleteRange(1, 4);
    await recover(node, voters('a'));
    expect(store.writes).toEqual(['NeededSnapshot={"index":4,"term":2}']);
    expect([store.firstIndex(), store.lastIndex()]).toEqual([0, 0]);
  });

  it('validates the config and the configuration before applying anything', async () => {
    const { node } = await stoppedNode();
    node.config = { ...node.config, localID: '' };
    await expect(recover(node, voters('a'))).rejects.toThrow('LocalID cannot be empty');
    node.config = { ...node.config, localID: 'a' };
    await expect(recover(node, new Configuration())).rejects.toThrow('at least one voter');
    expect(node.applied).toEqual([]);
  });

  it.each<[string, (parts: Awaited<ReturnType<typeof stoppedNode>>) => void]>([
    [
      'failed to check for existing state: failed to read current term: bad',
      ({ store }) => {
        store.getUint64 = fail;
      },
    ],
    [
      'failed to check for existing state: failed to list snapshots: bad',
      ({ store, snaps }) => {
        store.inner.setUint64(KEY_CURRENT_TERM, 0);
        store.inner.deleteRange(1, 4);
        snaps.list = fail;
      },
    ],
    [
      'failed to find last log: bad',
      ({ store }) => {
        store.lastIndex = fail;
      },
    ],
    [
      'failed to list snapshots: bad',
      ({ snaps }) => {
        snaps.list = fail;
      },
    ],
    [
      'failed to get log at index 3: bad',
      ({ store }) => {
        store.onRead = (index) => (index === 3 ? fail() : undefined);
      },
    ],
    [
      'failed to snapshot FSM: bad',
      ({ node }) => {
        node.fsm.snapshot = fail;
      },
    ],
    [
      'failed to create snapshot: bad',
      ({ snaps }) => {
        snaps.create = fail;
      },
    ],
    [
      'failed to finalize snapshot: bad',
      ({ snaps }) => {
        const create = snaps.create.bind(snaps);
        snaps.create = async (...args) => {
          const sink = await create(...args);
          return Object.assign(Object.create(sink), {
            id: () => sink.id(),
            write: (chunk: Uint8Array) => sink.write(chunk),
            cancel: () => sink.cancel(),
            close: fail,
          });
        };
      },
    ],
    [
      'failed to persist snapshot: bad',
      ({ node }) => {
        if (node.fsm instanceof ListFSM) node.fsm.onPersist = fail;
      },
    ],
  ])('reports the failed step and changes nothing: %s', async (text, injectFault) => {
    const parts = await stoppedNode();
    injectFault(parts);
    const { node, store, snaps } = parts;
    await expect(recover(node, voters('a'))).rejects.toThrow(text);
    expect(store.writes).toEqual([]);
    if (!text.includes('list snapshots')) expect(await snaps.list()).toEqual([]);
  });

  it('reports a failure to read the first index, and can be retried', async () => {
    const { node, store } = await stoppedNode();
    const { firstIndex } = store;
    let reads = 0;
    store.firstIndex = () => {
      reads += 1;
      return reads > 1 ? fail() : firstIndex.call(store);
    };
    await expect(recover(node, voters('a', 'c'))).rejects.toThrow(
      'failed to get first log index: bad',
    );
    store.firstIndex = firstIndex;
    node.prepareRestart();
    await recover(node, voters('a', 'c'));
    expect([node.applied.length, store.lastIndex()]).toEqual([3, 0]);
  });

  it.each<[string, (sink: SnapshotSink) => void]>([
    ['cancels its sink', (sink) => sink.cancel()],
    ['returns an error', () => new Error('bad')],
  ])('keeps the log if persist() %s', async (_name, persist) => {
    const { node, store, snaps } = await stoppedNode();
    node.fsm.snapshot = () => ({ persist, release: () => {} });
    await expect(recover(node, voters('a', 'c'))).rejects.toThrow('failed to persist snapshot');
    expect([await snaps.list(), store.lastIndex()]).toEqual([[], 4]);
  });

  it('can be retried after log compaction fails', async () => {
    const { node, store } = await stoppedNode();
    store.onWrite = (what) => (what.startsWith('delete') ? fail() : undefined);
    await expect(recover(node, voters('a', 'c'))).rejects.toThrow('log compaction failed: bad');
    store.onWrite = () => {};
    node.prepareRestart();
    await recover(node, voters('a', 'c'));
    expect(node.applied).toHaveLength(3);
    expect(store.lastIndex()).toBe(0);
  });

  // Go: TestRaft_SnapshotRestore_PeerChange
  it('lets an old leader continue with new servers from a peers.json', async () => {
    const legacy = (id: string) => ({ config: { protocolVersion: 1, localID: `${id}:1` } });
    const ids = ['a', 'b', 'c', 'd', 'e'];
    const cluster = await new TestCluster().start(3, (i) => legacy(ids[i] ?? ''));
    await cluster.time.until(() => cluster.nodes.some(({ isLeader }) => isLeader));
    const old = cluster.nodes.find(({ isLeader }) => isLeader);
    if (old === undefined) throw new Error('expected a leader');
    await applyMany(cluster, old, 100);
    await cluster.time.result(old.raft.snapshot());
    await cluster.close();

    const added = [cluster.add(legacy('d')), cluster.add(legacy('e'))];
    const members = [old, ...added];
    const configuration = parsePeersJSON(JSON.stringify(members.map(({ address }) => address)));
    old.prepareRestart();
    await recover(old, configuration);
    old.prepareRestart();
    cluster.connect(members);
    for (const node of members) await node.start();
    await cluster.waitForConvergence(100, members);
    await cluster.time.until(() => members.every(({ raft }) => raft.appliedIndex() === 103));
    for (const { raft } of members) {
      expect(raft.getConfiguration().configuration()).toEqual(configuration);
    }
    await cluster.close();
  });
});

function fail(): never {
  throw new Error('bad');
}
