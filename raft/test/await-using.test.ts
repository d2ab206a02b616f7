import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { silentLogger } from '../../index.ts';
import { newFileSnapshotStoreWithLogger, newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { FakeClusterMember, FakeRaft, MockFSM } from '../../testing/index.ts';
import { newTCPTransport } from '../../transport/index.ts';

it('releases stores and transports at the end of an `await using` block', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'quorate-using-'));
  let address = '127.0.0.1:0';
  // The second round needs the lock and the port of the first.
  for (let round = 0; round < 2; round += 1) {
    await using store = await newWALStore(join(directory.path, 'wal'));
    await using files = await newFileSnapshotStoreWithLogger(directory.path, 1, silentLogger);
    await using transport = await newTCPTransport(address, null, 1, 1000, silentLogger);
    await using inmem = newInmemStore();
    await using snapshots = newInmemSnapshotStore();
    address = transport.localAddr();
    const lists = [await files.list(), await snapshots.list()];
    expect([await store.lastIndex(), await inmem.lastIndex(), lists]).toEqual([0, 0, [[], []]]);
  }
});

it('shuts down a fake at the end of an `await using` block, which ends its jobs', async () => {
  const raft = new FakeRaft(new MockFSM(), { isLeader: false });
  let job: Promise<unknown>;
  {
    await using cluster = new FakeClusterMember(raft);
    job = cluster.whileLeader(() => 'ran');
  }
  expect(await job).toBeUndefined();
  await expect(raft.apply(null)).rejects.toMatchObject({
    code: 'ERR_RAFT_SHUTDOWN',
    outcome: 'not-applied',
  });
});
