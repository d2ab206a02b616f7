// Follows "A snapshot cannot be restored" in docs/operations/troubleshooting.md with raft-kv.
import { cpSync, createReadStream, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { listSnapshots } from '../../addons/admin/stored/read-snapshots.ts';
import { findPorts, NAMES, type Name, retry } from '../../examples/demo/servers.ts';
import { RaftServers } from '../../examples/raft-kv/demo-servers.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { quorate } from './runbook-operator.ts';

const REJECTED = 'a value that restore cannot parse';
const RECORDS = new Map([
  ['first', '1'],
  ['rejected', REJECTED],
  ['last', '2'],
]);

/** What each release of the service does after `restore` has read the rejected value. */
const RELEASES = {
  broken: 'throw new Error("cannot parse");',
  skipping: 'restored.#records.delete("rejected");',
  good: '',
};
type Release = keyof typeof RELEASES;

/** Installs a release of raft-kv in `directory`, and returns its program. */
function deploy(directory: string, release: Release): URL {
  for (const name of ['raft-kv', 'guarded-app.js', 'http-guard.js']) {
    cpSync(join('dist/examples', name), join(directory, name), { recursive: true });
  }
  const file = join(directory, 'raft-kv/fsm.js');
  const [head, tail] = readFileSync(file, 'utf8').split(/(?=this.#records = restored)/);
  writeFileSync(file, `${head}if (restored.get("rejected")) { ${RELEASES[release]} }\n${tail}`);
  return pathToFileURL(join(directory, 'raft-kv/server.js'));
}

/** Creates a project with its own code, data and ports. */
async function newProject(release: Release): Promise<RaftServers> {
  const directory = userDirectory(['fastify', 'msgpackr']);
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ type: 'module' }));
  const servers = new RaftServers(await findPorts(7751), directory, deploy(directory, release));
  onTestFinished(async () => {
    await servers.close();
    rmSync(directory, { recursive: true });
  });
  return servers;
}

/** Runs the CLI, and repeats it if an election on a busy machine interrupts it. */
async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await quorate(args);
  if (code === 3 || code === 4) return run(...args);
  expect(code, out + err).toBe(0);
  return out;
}

async function writeAndSnapshot(servers: RaftServers, key: string): Promise<void> {
  await retry(() => servers.write('node1', [[key, RECORDS.get(key)]]));
  for (const name of NAMES) {
    await servers.ready(name);
    await run('snapshot', servers.address(name), '--yes');
  }
}

/** Step 4: returns true if the fix restores everything in a stopped server's newest snapshot. */
async function survivesRoundTrip(drill: RaftServers, copy: string): Promise<boolean> {
  const [newest] = await listSnapshots(join(copy, 'snapshots'));
  const file = join(copy, 'snapshots', newest?.id ?? '', 'state.bin');
  const module = await import(pathToFileURL(join(drill.directory, 'raft-kv/fsm.js')).href);
  const fsm = module.default();
  await fsm.restore(createReadStream(file));
  const chunks: Uint8Array[] = [];
  await fsm.snapshot().persist({ write: (chunk: Uint8Array) => chunks.push(Buffer.from(chunk)) });
  return Buffer.concat(chunks).equals(readFileSync(file));
}

/** Step 5 with a backup. */
async function startFromBackup(drill: RaftServers, backup: string, clusterID: string) {
  await drill.bootstrap();
  for (const name of NAMES) await drill.ready(name);
  const flags = ['--yes', '--skip-save', '--from-cluster', clusterID];
  await run('restore', backup, drill.address('node1'), ...flags);
}

/** Step 5 without a backup. */
async function startFromCopy(drill: RaftServers, copy: string): Promise<void> {
  cpSync(copy, join(drill.directory, 'node1'), { recursive: true });
  await run('recover', join(drill.directory, 'node1'), '--copy');
  await drill.start('node1');
}

/** Step 6. */
async function restartFromNewSnapshot(drill: RaftServers): Promise<void> {
  await run('snapshot', drill.address('node1'), '--yes');
  expect((await quorate(['status', drill.address('node1')])).out).not.toContain('snapshot ');
  await drill.kill('node1', 'SIGTERM');
  const snapshots = join(drill.directory, 'node1', 'snapshots');
  const [, ...older] = await listSnapshots(snapshots);
  for (const { id } of older) rmSync(join(snapshots, id), { recursive: true });
  await drill.start('node1');
}

it('rejects a fix that skips data, and deploys a good one without losing a write', async () => {
  const cluster = await newProject('broken');
  await cluster.bootstrap();
  for (const key of ['rejected', 'first', 'last']) await writeAndSnapshot(cluster, key);
  expect((await quorate(['status', cluster.address('node1')])).out).toContain(
    'troubleshooting.md#a-snapshot-cannot-be-restored',
  );
  await cluster.kill('node3', 'SIGTERM');
  await expect(cluster.launch('node3')).rejects.toThrow('failed to restore snapshot');

  // Steps 2 and 3.
  const copy = join(cluster.directory, 'copy');
  const backup = join(cluster.directory, 'backup.tar.gz');
  cpSync(join(cluster.directory, 'node3'), copy, { recursive: true });
  const running: Name[] = ['node1', 'node2'];
  for (const name of running) expect(await cluster.records(name)).toEqual(RECORDS);
  const leader = await cluster.leader('node1');
  await run('backup', cluster.address(leader), backup);
  for (const name of running) await run('snapshot', cluster.address(name), '--yes');
  const { clusterID } = await cluster.status(leader);

  // Steps 4 to 6. Each of the three checks catches the bad fix on its own.
  for (const fix of ['skipping', 'good'] as const) {
    for (const hasBackup of [true, false]) {
      const drill = await newProject(fix);
      expect(await survivesRoundTrip(drill, copy)).toBe(fix === 'good');
      await (hasBackup ? startFromBackup(drill, backup, clusterID) : startFromCopy(drill, copy));
      expect((await drill.records('node1')).has('rejected')).toBe(fix === 'good');
      if (fix === 'good') {
        await restartFromNewSnapshot(drill);
        expect(await drill.records('node1')).toEqual(RECORDS);
      }
      await drill.close();
    }
  }

  // Step 7.
  deploy(cluster.directory, 'good');
  for (const name of ['node3' as const, ...running.filter((one) => one !== leader), leader]) {
    await cluster.kill(name, 'SIGTERM');
    await cluster.start(name);
    for (const server of NAMES) expect(await cluster.records(server)).toEqual(RECORDS);
  }
  const status = async () => (await quorate(['status', cluster.address('node1')])).out;
  await expect.poll(status).toContain('HEALTHY');
});
