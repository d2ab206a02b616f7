/** Runs the CLI against Raft nodes whose IDs come from `loadOrCreateServerID`. */

import { rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { AdminCluster, type Name, quorate } from '../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import {
  defaultConfig,
  loadOrCreateServerID,
  newRaft,
  RaftState,
  silentLogger,
} from '../../index.ts';
import { newFileSnapshotStore } from '../../snapshot/index.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { serveAdmin } from '../admin/index.ts';
import { RUNBOOKS } from '../admin/runbooks.ts';

/** Returns the exit code and all output, without line wrapping. */
async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await quorate(...args);
  return `${code}: ${out} ${err}`.replaceAll(/\s+/g, ' ');
}

/** Starts a cluster that `a` leads. */
async function startCluster(followers: readonly Name[]) {
  const cluster = await AdminCluster.of(async (name, { addresses, directories }) => {
    const store = await newLMDBStore(join(directories[name], 'raft'));
    const snapshots = await newFileSnapshotStore(directories[name], 2);
    const transport = await newTCPTransport(addresses[name], null, 3, GENEROUS_MS);
    const id = await loadOrCreateServerID(store, name);
    const config = {
      ...defaultConfig(),
      localID: id,
      logger: silentLogger,
      leaderLeaseTimeout: 1000,
    };
    const raft = await newRaft(config, new ListFSM(), store, store, snapshots, transport);
    serveAdmin(raft);
    const stop = () => raft.shutdown({ transferLeadership: false }).then(() => store.close());
    return { id, raft, stop };
  });
  const { addresses, directories } = cluster;
  const bootstrap = async (name: Name) => {
    const { id, raft } = cluster.server(name);
    await raft.bootstrapCluster({ servers: [{ id, address: addresses[name] }] });
    await waitFor('a leader', () => raft.state() === RaftState.Leader);
    await raft.barrier();
    await waitFor('the cluster ID', () => raft.clusterID() !== '');
    return raft;
  };
  const leader = await bootstrap('a');
  for (const name of followers) await leader.addVoter(cluster.server(name).id, addresses[name]);
  await waitFor('the followers', () =>
    followers.every((name) => cluster.server(name).raft.lastIndex() === leader.lastIndex()),
  );
  return { cluster, addresses, directories, bootstrap };
}

it('discards the ID in a reset, and says that the node needs a new one', async () => {
  const { cluster, addresses, directories } = await startCluster(['b', 'c']);
  const oldID = cluster.server('c').id;
  await cluster.stop('c');
  expect(await run('verify', directories.c)).toMatch(/^0: /);
  expect(await run('reset', directories.c)).toMatch(/^0: .*has been removed.* a new ID/);
  const { id } = await cluster.start('c');
  expect(id).not.toBe(oldID);
  expect(await run('members', 'add', addresses.a, id, addresses.c, '--yes')).toMatch(/^0: /);
});

it('shows both IDs after a disk loss, and requires removing the old one first', async () => {
  const { cluster, addresses, directories } = await startCluster(['b', 'c']);
  const oldID = cluster.server('c').id;
  await cluster.stop('c');
  await rm(directories.c, { recursive: true });
  const { id } = await cluster.start('c');
  const status = await run('status', addresses.a);
  expect(status).toContain('WRONG ID');
  expect(status).toContain(`${id} responds at ${addresses.c}, the address of ${oldID}.`);
  expect(status).toContain(RUNBOOKS.lostDisk);
  expect(await run('status', addresses.c)).toContain(id);
  const add = () => run('members', 'add', addresses.a, id, addresses.c, '--yes');
  expect(await add()).toContain(`remove ${oldID} first`);
  expect(await run('members', 'remove', addresses.a, oldID, '--yes')).toMatch(/^0: /);
  expect(await add()).toMatch(/^0: /);
});

it('cites the same runbook in status and in a refused reset after a second bootstrap', async () => {
  const { cluster, addresses, directories, bootstrap } = await startCluster(['b', 'c']);
  await cluster.stop('a', 'b', 'c');
  await rm(directories.c, { recursive: true });
  await cluster.start('c');
  const unwantedID = (await bootstrap('c')).clusterID();
  await Promise.all([cluster.start('a'), cluster.start('b')]);
  const status = await run('status', addresses.a);
  expect(status).toContain(RUNBOOKS.clusterMismatch);
  expect(status).not.toContain('quorate reset');
  await cluster.stop('c');
  expect(await run('reset', directories.c)).toContain(RUNBOOKS.clusterMismatch);
  expect(await run('reset', directories.c, '--accept-data-loss', unwantedID)).toMatch(/^0: /);
});

it('leads from verify and reset to a recovery if one of two voters is corrupt', async () => {
  const { cluster, directories } = await startCluster(['b']);
  const { id } = cluster.server('a');
  await cluster.stop('a', 'b');
  const toRecovery = /^1: .*cluster of two[^#]*#recovering-from-quorum-loss/;
  expect(await run('reset', directories.b)).toMatch(toRecovery);
  await truncate(join(directories.b, 'raft', 'data.mdb'), 100);
  expect(await run('verify', directories.b)).toMatch(toRecovery);
  expect(await run('reset', directories.b)).toMatch(toRecovery);
  expect(await run('recover', directories.a, '--yes')).toMatch(/^0: /);
  const survivor = await cluster.start('a');
  await waitFor('the new leader', () => survivor.raft.leaderWithID().id === id);
});
