// Follows "A snapshot cannot be restored" in docs/operations/troubleshooting.md with raft-kv.
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { NAMES, type Name } from '../../examples/demo/servers.ts';
import {
  backUp,
  copyServers,
  deploy,
  expectEverywhere,
  newProject,
  restartInTurn,
  restoreSnapshots,
  runDrill,
  writeAndSnapshot,
} from './restore-fix.ts';
import { quorate } from './runbook-operator.ts';

const FIRST_PORT = 7751;
const REJECTED = 'a value that restore cannot parse';
const RECORDS = new Map([
  ['rejected', REJECTED],
  ['first', '1'],
  ['last', '2'],
]);

const RELEASES = {
  broken: { restore: 'if (restored.get("rejected")) throw new Error("cannot parse");' },
  skipping: { restore: 'restored.delete("rejected");' },
  good: {},
};

it('rejects a fix that skips data, and deploys a good one without losing a write', async () => {
  const cluster = await newProject(RELEASES.broken, FIRST_PORT);
  await cluster.bootstrap();
  for (const record of RECORDS) await writeAndSnapshot(cluster, [record]);
  expect((await quorate(['status', cluster.address('node1')])).out).toContain(
    'troubleshooting.md#a-snapshot-cannot-be-restored',
  );
  await cluster.kill('node3', 'SIGTERM');
  await expect(cluster.launch('node3')).rejects.toThrow('failed to restore snapshot');

  // "Save the data".
  const saved = copyServers(cluster);
  const copy = join(saved, 'node3');
  const running: Name[] = ['node1', 'node2'];
  for (const name of running) expect(await cluster.records(name)).toEqual(RECORDS);
  await backUp(cluster, saved, running);

  // "Test a fix". Each of the two checks catches the bad fix on its own.
  for (const fix of ['skipping', 'good'] as const) {
    const drill = await newProject(RELEASES[fix], FIRST_PORT);
    const states = await restoreSnapshots(drill, copy);
    expect(states.every(({ isReproduced }) => isReproduced)).toBe(fix === 'good');
    const dump = await runDrill(drill, cluster, await cluster.leader('node1'));
    expect(isDeepStrictEqual(dump, RECORDS)).toBe(fix === 'good');
  }

  // "Deploy a fix".
  deploy(cluster.directory, RELEASES.good);
  await cluster.start('node3');
  await expectEverywhere(cluster, RECORDS);
  await restartInTurn(cluster, running);
  const status = async () => (await quorate(['status', cluster.address('node1')])).out;
  await expect.poll(status).toContain('HEALTHY');
});

it('deploys a fix to a cluster in which no server can start', async () => {
  const cluster = await newProject(RELEASES.broken, FIRST_PORT);
  await cluster.bootstrap();
  for (const record of RECORDS) await writeAndSnapshot(cluster, [record]);
  for (const name of NAMES) await cluster.kill(name, 'SIGKILL');

  copyServers(cluster);
  expect(await runDrill(await newProject(RELEASES.good, FIRST_PORT), cluster, 'node1')).toEqual(
    RECORDS,
  );
  deploy(cluster.directory, RELEASES.good);
  await Promise.all(NAMES.map((name) => cluster.start(name)));
  await expectEverywhere(cluster, RECORDS);
});
