import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { quorate } from '../../dev/fixtures/admin/admin-cluster.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { onSmallDisk, Sized, SmallDisk, sizedCommand } from '../../dev/fixtures/small-disk.ts';
import { defaultConfig, newRaft, silentLogger } from '../../index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { serveCluster } from './index.ts';

const MIB = 2 ** 20;
const WAIT = { timeout: 60_000, interval: 50 };

async function start(localID: string) {
  const disk = new SmallDisk(16 * MIB);
  const { fsm, store, snaps } = await onSmallDisk(disk);
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, WAIT.timeout);
  const freesSpace = (command: Uint8Array) => command[0] === Sized.Delete;
  const config = { ...defaultConfig(), localID, logger: silentLogger, freesSpace };
  const raft = await newRaft(config, fsm, store, store, snaps, transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  const add = async (): Promise<void> => void (await cluster.apply(sizedCommand(Sized.Add), 0));
  const cluster = serveCluster(raft, { calls: { add } });
  return { disk, fsm, raft, address: transport.localAddr(), cluster };
}

it('fails a write as not applied on every server, without waiting for its timeout', async () => {
  const [a, b] = [await start('a'), await start('b')];
  await a.cluster.init([a.address, b.address], WAIT.timeout);
  await b.cluster.join([a.address]);
  for (const { disk } of [a, b]) disk.otherBytes = 14.2 * MIB;
  for (const { raft } of [a, b]) {
    await vi.waitFor(() => expect(raft.status().missingDiskBytes).toBeGreaterThan(0), WAIT);
  }
  for (const { cluster } of [a, b]) {
    const refused = { code: 'ERR_NOT_APPLIED', cause: { code: 'ERR_NO_SPACE' } };
    expect(await cluster.apply(sizedCommand(Sized.Add), 0).error()).toMatchObject(refused);
    expect(await cluster.call('add', null, 0).error()).toMatchObject(refused);
    await cluster.apply(sizedCommand(Sized.Delete, 1), WAIT.timeout);
  }
  await a.cluster.readIndex();
  expect(a.fsm.count).toBe(2);
}, 180_000);

it('backs up the last snapshot if no new one fits, and says if that lacks writes', async () => {
  const { disk, raft, cluster, address } = await start('a');
  const directory = await temporaryDirectory(onTestFinished);
  const backup = (name: string, ...flags: string[]) =>
    quorate('backup', address, join(directory, name), ...flags);
  await cluster.init([address], WAIT.timeout);
  await cluster.apply(sizedCommand(Sized.Add, 2 * MIB), WAIT.timeout);
  await raft.snapshot();
  disk.otherBytes = disk.freeBytes - 1.8 * MIB;
  expect(await backup('whole.tar.gz')).toMatchObject({ code: 0 });
  await vi.waitFor(() => expect(raft.status().refusesCommands).toBe(true), WAIT);
  await cluster.apply(sizedCommand(Sized.Delete, 1), WAIT.timeout);
  expect(JSON.stringify(await backup('refused.tar.gz'))).toContain('add --stale');
  expect(await backup('stale.tar.gz', '--stale')).toMatchObject({ code: 0 });
}, 180_000);
