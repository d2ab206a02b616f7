import { readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { flipBit, recordsOf, snapshotsOf } from '../../dev/processes/faults/damage.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { seededRandom } from '../../internal/random.ts';
import { replicatedMap, startReplica } from '../index.ts';

/** Replicas that have stopped after two writes, with a snapshot of each between them if asked. */
async function stopped(ids: readonly string[], hasSnapshot = false) {
  const directory = await temporaryDirectory(onTestFinished);
  const peers: Record<string, string> = {};
  for (const id of ids) peers[id] = await freeAddress();
  const start = async (id: string) => {
    const machine = replicatedMap<string, number>();
    const options = {
      cluster: 'test',
      id,
      peers,
      machine,
      logger: silentLogger,
      config: { trailingLogs: 0 },
    };
    const replica = await startReplica({ ...options, data: join(directory, id) });
    onTestFinished(() => replica.close());
    return { replica, machine };
  };
  const all = await Promise.all(ids.map(start));
  for (const { replica } of all) await waitFor('ready', async () => replica.ready);
  for (const key of ['first', 'second']) {
    await all[0]?.replica.apply({ set: [key, 1] }, GENEROUS_MS);
    for (const { replica } of all) await replica.sync(GENEROUS_MS);
    if (hasSnapshot && key === 'first')
      for (const { replica } of all) await replica.raft?.snapshot();
  }
  await Promise.all(all.map(({ replica }) => replica.close()));
  return { directory, start };
}

async function damage(data: string, name: string): Promise<void> {
  const targets = name === 'snapshot' ? await snapshotsOf(data) : await recordsOf(data);
  const target = targets.find((one) => name === 'snapshot' || one.name.includes(name));
  if (target === undefined) throw new Error(`expected ${name} in ${targets.map((t) => t.name)}`);
  await flipBit(target, seededRandom(1));
}

describe('a replica with damaged data, as docs/damaged-data.md describes it', () => {
  it.each(['log 4', 'CurrentTerm', 'snapshot'])('is repaired by the others: %s', async (name) => {
    const { directory, start } = await stopped(['a', 'b', 'c'], name === 'snapshot');
    await damage(join(directory, 'a'), name);
    const { replica, machine } = await start('a');
    await waitFor('its reason', async () => replica.status().waitsFor ?? false);
    expect(replica.status().waitsFor).toMatch(/^its data is damaged .*there is no leader/s);
    expect(await readdir(join(directory, 'a'))).not.toContain('damaged');
    await Promise.all(['b', 'c'].map(start));
    await waitFor('the repair', async () => replica.ready);
    expect([machine.get('first'), machine.get('second')]).toEqual([1, 1]);
    expect(await readdir(join(directory, 'a', 'damaged'))).toContain('raft');
  });

  it('fails with the error of its store if it is the only voter', async () => {
    const { directory, start } = await stopped(['a']);
    await damage(join(directory, 'a'), 'log 3');
    await expect(start('a')).rejects.toMatchObject({ code: 'ERR_STORE_CORRUPT' });
    expect(await readdir(join(directory, 'a'))).not.toContain('damaged');
  });
});

it('a snapshot whose metadata cannot be opened is no damage', async () => {
  const { directory, start } = await stopped(['a', 'b', 'c'], true);
  const snapshots = join(directory, 'c', 'snapshots');
  const meta = join(snapshots, ...(await readdir(snapshots)), 'meta.json');
  await rm(meta);
  await symlink(meta, meta); // fails with ELOOP, also for root
  await expect(start('c')).rejects.toThrow();
});
