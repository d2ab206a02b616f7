// Follows "A snapshot cannot be restored" in docs/operations/troubleshooting.md with raft-kv, in
// the situations under "Other cases", where a value has to be written back.
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type Entry, NAMES, type Name, retry } from '../../examples/demo/servers.ts';
import type { RaftServers } from '../../examples/raft-kv/demo-servers.ts';
import {
  backUp,
  copyServers,
  deploy,
  expectEverywhere,
  newProject,
  type Release,
  restartInTurn,
  restoreSnapshots,
  run,
  runDrill,
  writeAndSnapshot,
} from './restore-fix.ts';
import { quorate } from './runbook-operator.ts';

const FIRST_PORT = 7851;
const REJECTED = '{"name":"Müller"}';

/** Skips non-ASCII values at startup, and throws in a callback in the snapshot worker. */
const SKIPPING: Release = {
  restore: `for (const [key, value] of restored) {
    if (!value.includes('ü')) continue;
    restored.delete(key);
    if ((await import('node:worker_threads')).isMainThread) continue;
    await new Promise(() => setImmediate(() => { throw new Error('cannot parse'); }));
  }`,
};
const PARSING: Release = {
  restore: 'for (const value of restored.values()) JSON.parse(value);',
};
/** Mistakes a value's length in characters for its length in bytes. */
const TRUNCATING: Release = {
  ...PARSING,
  snapshot: `for (const [at, value] of values.entries()) {
    values[at] = Buffer.from(value).toString('utf8', 0, value.length);
  }`,
};

async function status(cluster: RaftServers): Promise<string> {
  const { out } = await quorate(['status', cluster.address('node1')]);
  // The CLI wraps long lines.
  return out.replace(/\s+/g, ' ');
}

it('recovers a value that every server skipped, and keeps later changes', async () => {
  const cluster = await newProject(SKIPPING, FIRST_PORT);
  await cluster.bootstrap();
  const keys = ['skipped', 'changed', 'deleted'];
  await writeAndSnapshot(
    cluster,
    keys.map((key) => [key, REJECTED]),
  );
  for (const name of NAMES) {
    await cluster.kill(name, 'SIGTERM');
    await cluster.start(name);
  }
  await writeAndSnapshot(cluster, [
    ['changed', '1'],
    ['deleted', null],
  ]);
  expect(await status(cluster)).toContain('the worker thread is unavailable');

  // "Save the data". The dumps agree, and afterward no server has a snapshot with the values.
  const saved = copyServers(cluster);
  await expectEverywhere(cluster, new Map([['changed', '1']]));
  await backUp(cluster, saved, NAMES);
  const drill = await newProject({}, FIRST_PORT);
  for (const name of NAMES) {
    const states = await restoreSnapshots(drill, join(cluster.directory, name));
    expect(states.filter(({ records }) => records.has('skipped'))).toEqual([]);
  }

  // "Test a fix" and "Deploy a fix".
  const copy = join(saved, 'node1');
  const old = (await restoreSnapshots(drill, copy)).find(({ records }) => records.has('skipped'));
  if (old === undefined) throw new Error('expected a copied snapshot with the skipped value');
  const savedValues = [...old.records];

  expect(await runDrill(drill, cluster, await cluster.leader('node1'))).toEqual(
    new Map([['changed', '1']]),
  );
  deploy(cluster.directory, {});
  await restartInTurn(cluster, NAMES);

  // The application's records show later writes to the other two keys.
  const untouched = savedValues.filter(([key]) => key === 'skipped');
  await retry(() => cluster.write('node1', untouched));
  await expectEverywhere(
    cluster,
    new Map([
      ['skipped', REJECTED],
      ['changed', '1'],
    ]),
  );
  await expect.poll(() => status(cluster)).toContain('HEALTHY');
});

it('keeps a value whose bytes persist lost, and replaces a server that cannot start', async () => {
  const cluster = await newProject(TRUNCATING, FIRST_PORT);
  await cluster.bootstrap();
  await writeAndSnapshot(cluster, [['damaged', REJECTED]]);
  await writeAndSnapshot(cluster, [['intact', '1']]);
  expect(await status(cluster)).toContain('#a-snapshot-cannot-be-restored');
  await cluster.kill('node3', 'SIGTERM');
  const running: Name[] = ['node1', 'node2'];

  // "Save the data" and "Test a fix". Even the fixed release cannot read the snapshots.
  const first = copyServers(cluster);
  const savedValues: Entry[] = [['damaged', (await cluster.records('node1')).get('damaged')]];
  await backUp(cluster, first, running);
  const drill = await newProject(PARSING, FIRST_PORT);
  await expect(restoreSnapshots(drill, join(first, 'node1'))).rejects.toThrow('JSON');

  // Delete the value, and save the data again.
  await retry(() => cluster.write('node1', [['damaged', null]]));
  await backUp(cluster, copyServers(cluster), running);
  expect(await runDrill(drill, cluster, await cluster.leader('node1'))).toEqual(
    new Map([['intact', '1']]),
  );

  // "Deploy a fix". The stopped server holds nothing that was not saved.
  deploy(cluster.directory, PARSING);
  await expect(cluster.launch('node3')).rejects.toThrow('failed to restore snapshot');
  await run('reset', join(cluster.directory, 'node3'));
  await cluster.start('node3');
  await restartInTurn(cluster, running);

  // Write the value back. It must then survive a restart from the new snapshots.
  await writeAndSnapshot(cluster, savedValues);
  await restartInTurn(cluster, NAMES);
  await expectEverywhere(
    cluster,
    new Map([
      ['damaged', REJECTED],
      ['intact', '1'],
    ]),
  );
  await expect.poll(() => status(cluster)).toContain('HEALTHY');
});
