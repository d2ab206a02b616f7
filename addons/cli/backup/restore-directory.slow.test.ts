import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { silentLogger as logger } from '../../../internal/log/logger.ts';
import { writeArchive } from '../../admin/archive/archive.ts';
import { replicatedMap, startReplica } from '../../replica/index.ts';

const config = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };
let directory = '';
let file = '';
let data = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  file = join(directory, 'backup');
  data = join(directory, 'new');
});

async function start(data: string, others = {}) {
  const peers = { a: await freeAddress(), ...others };
  const machine = replicatedMap<string, number>();
  const place = { id: 'a', cluster: 'test', peers, data };
  const replica = await startReplica({ ...place, machine, logger, config });
  onTestFinished(() => replica.close());
  return { replica, machine, address: peers.a };
}

/** The exit code and the output, in one line. */
async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await quorate(...args);
  return `${code}: ${out} ${err}`.replace(/\s+/g, ' ').trim();
}

async function restored(): Promise<void> {
  const { replica } = await start(join(directory, 'old'));
  await replica.init(GENEROUS_MS);
  await replica.apply({ set: ['limit', 10] }, GENEROUS_MS);
  await writeFile(file, await replica.backup(GENEROUS_MS));
  await replica.close();
  expect(await run('restore', file, data)).toMatch(/^0: .* ok: restored into/);
}

it('reports a pending restore until the first start, and rejects canceling or overwriting it', async () => {
  await restored();
  const waits = /^0: .*A restore is pending.* if the old cluster works, .*quorate reset/;
  expect(await run('status', data)).toMatch(waits);
  expect(await run('verify', data)).toMatch(waits);
  for (const flag of ['--cancel', '--yes']) {
    expect(await run('recover', data, flag)).toMatch(/^1: refused: .* has a restore.*reset/);
  }
  expect(await run('restore', file, data)).toMatch(/^2: expected an empty directory/);
  const { replica, machine } = await start(data);
  expect(machine.get('limit')).toBe(10);
  await replica.close();
  expect(await run('status', data)).toMatch(/^0: No failure is recorded/);
  expect(await run('verify', data)).not.toMatch(/backup|do:/);
});

it('reports a restored cluster as DOWN until its initial voters have joined', async () => {
  await restored();
  const { replica, address } = await start(data, { b: await freeAddress() });
  await waitFor('a reason', async () => replica.status().waitingFor?.includes('start b') === true);
  expect(await run('status', address)).toMatch(/^3: DOWN .* bootstrapping.* do: .* start b/);
});

it('advises repeating a restore that left no snapshot', async () => {
  await restored();
  const [snapshot = ''] = await readdir(join(data, 'snapshots'));
  await rm(join(data, 'snapshots', snapshot), { recursive: true });
  const again =
    /^1: .*did not finish\. do: run it again: npx --no-install quorate restore FILE DIR$/;
  await expect(start(data)).rejects.toThrow('the restore did not finish');
  expect(await run('status', data)).toMatch(again);
  expect(await run('verify', data)).toMatch(again);
  expect(await run('recover', data, '--cancel')).toMatch(/^1: refused/);
  expect(await run('restore', file, data)).toMatch(/^0: /);
  expect((await start(data)).machine.get('limit')).toBe(10);
});

it('advises passing an address when restoring a Raft node backup into a directory', async () => {
  const state = utf8('{}');
  const meta = { version: 1, id: '2-7-0', index: 7, term: 2, size: state.length } as const;
  const backup = { meta, cluster: '', time: new Date(0), state: Readable.from([state]) };
  await writeFile(file, writeArchive(backup));
  expect(await run('restore', file, data)).toMatch(/^1: .*Raft nodes.*restore FILE HOST:PORT$/);
  expect(await readdir(directory)).toEqual(['backup']);
});
