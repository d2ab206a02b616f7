import { cp, mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { quorate } from '../../dev/fixtures/admin/admin-cluster.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { Configuration, defaultConfig, newRaft, RaftState, silentLogger } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/index.ts';
import { newLMDBStore } from '../../store/lmdb/index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { replicatedMap, startReplica } from '../replica/index.ts';
import { warnIfRootOwned } from './commands/owner.ts';

const FAST = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };
let root = '';
let data = '';
let link = '';
let otherDisk = '';
let clusterID = '';

async function start(directory = data, logger = silentLogger) {
  const snapshots = await newFileSnapshotStoreWithLogger(directory, 2, logger);
  const store = await newLMDBStore(join(directory, 'raft'));
  const transport = await newTCPTransport(await freeAddress(), null, 3, GENEROUS_MS, silentLogger);
  const config = { ...defaultConfig(), ...FAST, localID: 'a', trailingLogs: 0, logger };
  const fsm = new ListFSM();
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  const stop = () => raft.shutdown({ transferLeadership: false }).then(() => store.close());
  onTestFinished(stop);
  const lead = async () => {
    await waitFor('a leader', async () => raft.state() === RaftState.Leader);
    await raft.barrier(GENEROUS_MS);
  };
  return { raft, fsm, stop, lead, address: transport.localAddr() };
}

async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await quorate(...args);
  return `${code}: ${out} ${err}`.replace(/\s+/g, ' ').trim();
}

const reset = (directory = data, ...flags: string[]) =>
  run('reset', directory, '--accept-data-loss', clusterID, ...flags);

async function expectEmptyStart(): Promise<void> {
  const warn = vi.fn();
  const { raft, stop } = await start(data, { ...silentLogger, warn });
  expect(raft.lastIndex()).toBe(0);
  await stop();
  expect(warn.mock.calls.map((call) => call.at(-1))).not.toContain('failed to read metadata');
}

beforeEach(async (context) => {
  needs(context, 'symbolic links');
  root = await temporaryDirectory(onTestFinished);
  data = join(root, 'fast');
  link = join(data, 'snapshots');
  otherDisk = join(root, 'large');
  await Promise.all([mkdir(data), mkdir(otherDisk)]);
  await symlink(otherDisk, link);
  const { raft, stop, lead, address } = await start();
  await raft.bootstrapCluster(new Configuration([{ id: 'a', address }]));
  await lead();
  await raft.apply(utf8('in the snapshot'), GENEROUS_MS);
  await raft.snapshot();
  await raft.apply(utf8('in the log'), GENEROUS_MS);
  // With a second voter that is gone, a recovery is needed.
  raft.addVoter('b', await freeAddress(), 0, { unchecked: true }).catch(() => {});
  await waitFor(
    'two voters',
    async () => raft.getConfiguration().configuration().servers.length > 1,
  );
  clusterID = raft.clusterID();
  await stop();
});

it('reads snapshots behind a link with every offline command', async () => {
  for (const path of [data, join(data, 'raft'), link]) {
    expect(await run('verify', path)).toMatch(/^0: log: .* snapshots: 1 valid.* ok$/);
  }
  expect(await run('status', data)).toMatch(/^0: No failure is recorded/);
  expect(await run('log', data)).toMatch(/^0: .*in the log/);
  expect(await run('backup', data, join(root, 'backup'))).toMatch(/^0: saved snapshot/);
  expect(await run('recover', data, '--yes')).toMatch(/^0: .* ok: at its next start/);
  const { raft, fsm, lead } = await start();
  await lead();
  expect(raft.clusterID()).not.toBe(clusterID);
  expect(fsm.applied).toEqual(['in the snapshot', 'in the log']);
});

it('leaves the snapshots of a reset on their own disk, where nothing mistakes them', async () => {
  const [snapshot] = await readdir(otherDisk);
  expect(await reset()).toContain(`moved: to ${join(link, 'aside')}`);
  const [time = ''] = await readdir(join(otherDisk, 'aside'));
  expect(await readdir(join(otherDisk, 'aside', time))).toEqual([snapshot]);
  expect(await readdir(join(data, 'aside', time))).toEqual(['raft']);
  await expectEmptyStart();
  expect(await run('verify', data)).toMatch(/^0: .* 0 valid, 0 corrupt/);
  expect(await run('reset', data)).toMatch(/^0: /);
  expect(await readdir(join(otherDisk, 'aside'))).toEqual([time]);
});

it.each(['the log', 'the snapshots'])('resets a server that lost the disk of %s', async (lost) => {
  const directory = lost === 'the log' ? join(data, 'raft') : otherDisk;
  await rm(directory, { recursive: true });
  await mkdir(otherDisk, { recursive: true });
  expect(await reset()).toMatch(/^0: ok/);
  await expectEmptyStart();
});

it('does not pass a server whose snapshots have outlived its log', async () => {
  await rm(join(data, 'raft'), { recursive: true });
  expect(await run('verify', data)).toMatch(/^2: found snapshots in .*, but no log/);
  expect(await run('verify', link)).toMatch(/^0: /);
});

it('changes nothing while the other disk is not mounted', async () => {
  await rename(otherDisk, join(root, 'unmounted'));
  const refused = /^2: .*snapshots is a link to .*large, which does not exist: mount that disk/;
  expect(await reset()).toMatch(refused);
  expect(await reset(join(data, 'raft'))).toMatch(refused);
  expect(await run('verify', data)).toMatch(refused);
  expect(await run('verify', join(data, 'raft'))).toMatch(refused);
  expect(await run('recover', data, '--yes')).toMatch(refused);
  expect(await run('backup', data, join(root, 'backup'))).toMatch(refused);
  expect(await run('log', data)).toMatch(/^0: .*in the log/);
  await expect(start()).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_PATH' });
  await rename(join(root, 'unmounted'), otherDisk);
  expect(await run('verify', data)).toMatch(/^0: .* 1 valid/);
});

it('refuses to reset a log whose snapshots it cannot find, and names the link', async () => {
  await rm(link);
  const remedy = /make "snapshots" in the data directory a symbolic link to them/;
  expect(await reset()).toMatch(/^1: refused: found a log, but no directory "snapshots"/);
  expect(await reset()).toMatch(remedy);
  expect(await run('verify', data)).toMatch(remedy);
  expect(await run('recover', data, '--yes')).toMatch(remedy);
  expect(await readdir(data)).toEqual(['raft']);
  await symlink(otherDisk, link);
  expect(await reset()).toMatch(/^0: ok/);
  await expectEmptyStart();
});

it("refuses a copy that still links to the original's files", async () => {
  const copy = join(root, 'copy');
  const before = await readdir(otherDisk);
  const refused = /^1: refused: .* leads to .*, which may still belong to the original .*cp -RLp/;
  await cp(data, copy, { recursive: true });
  expect(await reset(copy, '--copy')).toMatch(refused);
  for (const path of [copy, join(copy, 'raft'), join(copy, 'snapshots')]) {
    expect(await run('recover', path, '--copy')).toMatch(refused);
  }

  await rm(copy, { recursive: true });
  await cp(data, copy, { recursive: true, dereference: true });
  await rename(join(copy, 'raft'), join(root, 'copied-store'));
  await symlink(join(data, 'raft'), join(copy, 'raft'));
  expect(await reset(copy, '--copy')).toMatch(refused);

  await rm(join(copy, 'raft'));
  await rename(join(root, 'copied-store'), join(copy, 'raft'));
  await symlink(copy, join(root, 'alias'));
  expect(await run('recover', join(root, 'alias'), '--copy', '--dry-run')).toMatch(/^0: /);
  expect(await reset(copy, '--copy')).toMatch(/^0: ok/);
  expect(await readdir(otherDisk)).toEqual(before);
});

it('restores a replica into a new directory that already has its link', async () => {
  const open = async (directory: string) => {
    const machine = replicatedMap<string, number>();
    const place = { id: 'a', cluster: 'test', peers: { a: await freeAddress() }, data: directory };
    const replica = await startReplica({ ...place, machine, logger: silentLogger, config: FAST });
    onTestFinished(() => replica.close());
    return { replica, machine };
  };
  const { replica } = await open(join(root, 'old'));
  await replica.init(GENEROUS_MS);
  await replica.apply({ set: ['limit', 10] }, GENEROUS_MS);
  const backup = join(root, 'backup');
  await writeFile(backup, await replica.backup(GENEROUS_MS));
  await rm(join(data, 'raft'), { recursive: true });
  expect(await run('restore', backup, data)).toMatch(/^2: expected an empty directory/);
  await rm(otherDisk, { recursive: true });
  await mkdir(otherDisk);
  expect(await run('restore', backup, data)).toMatch(/^0: .* ok: restored/);
  expect(await readdir(otherDisk)).toHaveLength(1);
  expect((await open(data)).machine.get('limit')).toBe(10);
});

it('names the other disk if root owns files there', async (context) => {
  needs(context, 'root');
  const note = vi.fn();
  await warnIfRootOwned(data, { isRoot: true, note } as never);
  expect(note).toHaveBeenCalledWith(`warning: files in ${otherDisk} belong to root`);
});
