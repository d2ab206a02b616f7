import { describe, expect, it, vi } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { server, voters } from '../../../dev/fixtures/core.ts';
import { HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { diskSnapshots, stoppedNode, storeSnapshot } from '../../../dev/fixtures/recovery.ts';
import { backupMeta, Gate, ListFSM, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { MemoryFileSystem } from '../../../testing/kit/memory-file-system.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { IDENTITY, RECOVERY, writeRecord } from '../../ports/stable.ts';
import { getConfiguration } from '../../read-configuration.ts';
import { recoverCluster } from '../../recover-cluster.ts';

const FOREIGN = 'give each Raft node its own snapshot directory';

async function* emptyList(): AsyncGenerator<Uint8Array> {
  yield utf8('[]');
}

/** A sole voter with `commands` commands, whose snapshots are in `files`. */
async function startGroup(files: MemoryFileSystem, seed: number, commands = 5) {
  const [snaps, store, fsm] = [await diskSnapshots(files), new HookedStore(), new ListFSM()];
  const options = { snaps, store, fsm, config: { trailingLogs: 0 } };
  const { nodes, time, leader: node } = await startWithLeader(1, options, seed);
  await applyMany({ time }, node, commands);
  const components = () => [node.config, node.fsm, store, store, snaps, node.transport] as const;
  async function stop(): Promise<void> {
    await time.result(node.stop());
    node.prepareRestart();
  }
  return {
    ...{ nodes, time, node, snaps, store, fsm, components, stop },
    async snapshot(): Promise<Error | null> {
      await applyMany({ time }, node, 1);
      return time.error(node.raft.snapshot());
    },
    async start(): Promise<void> {
      await time.result(node.start());
      await nodes.leader();
    },
    recover(acceptDataLoss = false): Promise<void> {
      const members = new Configuration([{ id: node.id, address: node.address }]);
      return time.result(recoverCluster(...components(), members, { acceptDataLoss }));
    },
  };
}

describe("a directory with another cluster's snapshot", () => {
  async function twoGroups(commands = 10) {
    const files = new MemoryFileSystem();
    const [users, orders] = [await startGroup(files, 1), await startGroup(files, 2, commands)];
    expect(await orders.snapshot()).toBeNull();
    return { files, users, orders, stored: await orders.snaps.list() };
  }

  it.each([1, 5, 10])('refuses a new snapshot beside one of %i commands', async (commands) => {
    const { users, orders, stored } = await twoGroups(commands);
    expect((await users.snapshot())?.message).toContain(FOREIGN);
    expect(await users.snaps.list()).toEqual(stored);
    expect(await orders.snapshot()).toBeNull();
  });

  it('refuses a snapshot that began before the other was stored', async () => {
    const files = new MemoryFileSystem();
    const [users, orders] = [await startGroup(files, 1), await startGroup(files, 2)];
    const gate = new Gate();
    users.fsm.onPersist = gate.pass;
    const snapshot = users.node.raft.snapshot();
    await users.time.until(() => gate.waiting === 1);
    expect(await orders.snapshot()).toBeNull();
    gate.open();
    expect((await users.time.error(snapshot))?.message).toContain(FOREIGN);
  });

  it('refuses a backup', async () => {
    const { users, stored } = await twoGroups();
    const restoring = users.node.raft.restore(backupMeta(2), emptyList());
    expect((await users.time.error(restoring))?.message).toContain(FOREIGN);
    expect(await users.snaps.list()).toEqual(stored);
  });

  it("refuses a leader's snapshot", async () => {
    const files = new MemoryFileSystem();
    const [users, orders] = [
      await startGroup(new MemoryFileSystem(), 1),
      await startGroup(files, 2),
    ];
    const joiner = users.nodes.add({ snaps: await diskSnapshots(files) });
    users.nodes.connect();
    await joiner.start();
    await Promise.all([orders.snapshot(), users.snapshot()]);
    const stored = await orders.snaps.list();
    void users.node.raft.addNonvoter(joiner.id, joiner.address).error();
    await users.time.until(() => joiner.lines.some((line) => line.includes('to install')));
    expect(await orders.snaps.list()).toEqual(stored);
    expect(joiner.applied).toEqual([]);
  });

  it('refuses a snapshot from a cluster that has no ID', async () => {
    const { node, store, snaps } = await stoppedNode();
    // An absent member keeps the cluster from getting an ID.
    const members = new Configuration([server('a'), server('z', ServerSuffrage.Nonvoter)]);
    const own = await snaps.create(1, 4, 2, members, 1, node.transport);
    await own.write(utf8('[]'));
    await own.close();
    const nodes = new TestCluster();
    const raft = await nodes.add({ store, snaps }).start();
    await nodes.leader();
    const sink = await snaps.create(1, 9, 2, voters('a'), 1, node.transport, 'f'.repeat(16));
    await sink.close();
    await nodes.time.result(raft.apply(utf8('x')));
    expect((await nodes.time.error(raft.snapshot()))?.message).toContain('has no cluster ID');
  });

  type Group = Awaited<ReturnType<typeof startGroup>>;

  it.each<[string, (group: Group) => Promise<unknown>]>([
    ['a start', (group) => group.start()],
    ['recoverCluster', (group) => group.recover(true)],
    ['getConfiguration', (group) => getConfiguration(...group.components())],
    [
      'a recovery at startup',
      async ({ store, start }) => {
        await writeRecord(store.inner, RECOVERY, { clusterID: 'f'.repeat(16), hasBegun: false });
        await start();
      },
    ],
  ])('refuses %s before anything is restored or written', async (_, act) => {
    const { users, stored } = await twoGroups();
    await users.stop();
    const writes = [...users.store.writes];
    await expect(act(users)).rejects.toThrow(FOREIGN);
    expect(users.node.fsm).toMatchObject({ restores: 0 });
    expect(users.store.writes).toEqual(writes);
    expect(await users.snaps.list()).toEqual(stored);
  });

  it("refuses a start if that snapshot is older than the server's own", async () => {
    const files = new MemoryFileSystem();
    const users = await startGroup(files, 1);
    await users.snapshot();
    await users.stop();
    const sink = await users.snaps.create(
      1,
      3,
      2,
      voters('a'),
      1,
      users.node.transport,
      'f'.repeat(16),
    );
    await sink.close();
    await expect(users.start()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_PATH' });
  });

  it("refuses a new server's first start", async () => {
    const { files } = await twoGroups();
    const store = new HookedStore();
    const node = new TestCluster().add({ store, snaps: await diskSnapshots(files) });
    await expect(node.start()).rejects.toThrow(
      'another Raft node uses the same snapshot directory',
    );
    expect(node.fsm).toMatchObject({ restores: 0 });
    expect(store.writes).toEqual([]);
  });
});

describe("a directory with the server's own snapshots", () => {
  async function stoppedGroup() {
    const files = new MemoryFileSystem();
    const group = await startGroup(files, 1);
    await group.snapshot();
    await group.snapshot();
    await group.stop();
    return { ...group, files };
  }

  type Group = Awaited<ReturnType<typeof stoppedGroup>>;

  const loseNewest = async ({ files, snaps }: Group): Promise<void> =>
    files.remove(files.join('base', 'snapshots', (await snaps.list())[0]?.id ?? ''));

  /** Gives up the newest snapshot, and loses its replacement. Returns a function that repairs it. */
  async function loseReplacement(group: Group): Promise<() => void> {
    const [{ id } = { id: '' }] = await group.snaps.list();
    const open = group.snaps.open.bind(group.snaps);
    const spy = vi
      .spyOn(group.snaps, 'open')
      .mockImplementation((one) => (one === id ? Promise.reject(new Error('corrupt')) : open(one)));
    await group.recover(true);
    await group.start();
    await group.stop();
    await loseNewest(group);
    return () => spy.mockRestore();
  }

  it.each(['corrupt', 'repaired'])('refuses a %s snapshot that was given up', async (state) => {
    const group = await stoppedGroup();
    const repair = await loseReplacement(group);
    if (state === 'repaired') repair();
    await expect(group.recover()).rejects.toMatchObject({ code: 'ERR_STATE_CORRUPT' });
    await expect(group.start()).rejects.toMatchObject({ code: 'ERR_STATE_CORRUPT' });
  });

  const request = ({ store }: Group, digit: string, acceptLossAfter?: number) =>
    writeRecord(store, RECOVERY, { clusterID: digit.repeat(16), hasBegun: false, acceptLossAfter });

  it.each<[string, (group: Group) => Promise<unknown>]>([
    ['repeated recoveries', (group) => group.recover().then(() => group.recover())],
    ['a recovery with data loss', (group) => loseNewest(group).then(() => group.recover(true))],
    [
      'a recovery with data loss, and another recovery',
      async (group) => {
        await loseNewest(group);
        await group.recover(true);
        await group.recover();
      },
    ],
    ['a recovery of a copy, which gets a new lineage', async (group) => request(group, 'f')],
    [
      'a recovery that was interrupted, and requested again',
      async (group) => {
        await request(group, 'f');
        const count = (await group.snaps.list()).length;
        group.store.onWrite = async () => {
          if ((await group.snaps.list()).length > count) throw new Error('killed');
        };
        await expect(group.start()).rejects.toThrow('killed');
        group.store.onWrite = () => {};
        await group.stop();
        await request(group, 'e');
      },
    ],
    [
      'the loss of the snapshot that started a new lineage',
      async (group) => {
        await request(group, 'f');
        await group.start();
        await group.stop();
        await loseNewest(group);
        await group.recover(true);
      },
    ],
    [
      'the loss of the snapshot that replaced a corrupt one',
      (group) => loseReplacement(group).then(() => group.recover(true)),
    ],
    [
      'the same loss, and a recovery at startup',
      (group) => loseReplacement(group).then(() => request(group, 'f', 0)),
    ],
    [
      'a crash before the ID of an installed snapshot was stored',
      async ({ store }) => writeRecord(store, IDENTITY, { clusterID: '', serverID: 'a' }),
    ],
    ['a snapshot that Go wrote', ({ snaps }) => storeSnapshot(snaps, 2, 2, [])],
  ])('starts and takes snapshots after %s', async (_, act) => {
    const group = await stoppedGroup();
    await act(group);
    for (let round = 0; round < 3; round += 1) {
      await group.stop();
      await group.start();
      expect(await group.snapshot()).toBeNull();
    }
    await group.time.result(group.node.raft.restore(backupMeta(2), emptyList()));
    await group.stop();
    await group.start();
    expect(group.node.applied).toEqual([]);
    await group.nodes.close();
  });
});
