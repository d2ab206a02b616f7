// The steps of "A snapshot cannot be restored" in docs/operations/troubleshooting.md, for raft-kv.
import {
  cpSync,
  createReadStream,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { listSnapshots } from '../../addons/admin/stored/read-snapshots.ts';
import { findPorts, NAMES, type Name } from '../../examples/demo/servers.ts';
import { RaftServers } from '../../examples/raft-kv/demo-servers.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { quorate } from './runbook-operator.ts';

/** Code that a release adds to raft-kv's FSM. */
export interface Release {
  /** Runs when `restore` has read the records into `restored`. */
  readonly restore?: string;
  /** Runs when `snapshot` has copied the records into `keys` and `values`. */
  readonly snapshot?: string;
}

/** Installs a release of raft-kv in `directory`, and returns its program. */
export function deploy(directory: string, release: Release): URL {
  for (const name of ['raft-kv', 'guarded-app.js', 'http-guard.js']) {
    cpSync(join('dist/examples', name), join(directory, name), { recursive: true });
  }
  const file = join(directory, 'raft-kv/fsm.js');
  const parts = readFileSync(file, 'utf8').split(
    /(?=return {\s+async persist|this.#records = restored)/,
  );
  expect(parts).toHaveLength(3);
  const [head, middle, tail] = parts;
  writeFileSync(file, [head, release.snapshot, middle, release.restore, tail].join('\n'));
  return pathToFileURL(join(directory, 'raft-kv/server.js'));
}

/** Creates a project with its own code, data and ports. */
export async function newProject(release: Release): Promise<RaftServers> {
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
export async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await quorate(args);
  if (code === 3 || code === 4) return run(...args);
  expect(code, out + err).toBe(0);
  return out;
}

/** Step 4: copies every data directory into a new directory, and returns its path. */
export function copyServers(cluster: RaftServers): string {
  const saved = mkdtempSync(join(cluster.directory, 'incident-'));
  // `cpSync` refuses to copy a running server's socket.
  const filter = (path: string) => !statSync(path).isSocket();
  for (const name of NAMES) {
    cpSync(join(cluster.directory, name), join(saved, name), { recursive: true, filter });
  }
  return saved;
}

/** Steps 8 and 9. Returns the path of the backup. */
export async function backUp(
  cluster: RaftServers,
  saved: string,
  running: readonly Name[],
): Promise<string> {
  const backup = join(saved, 'backup.tar.gz');
  await run('backup', cluster.address(await cluster.leader('node1')), backup);
  for (const name of running) await run('snapshot', cluster.address(name), '--yes');
  return backup;
}

/** Step 11: restores each snapshot in a data directory with the drill's code, newest first. */
export async function restoreSnapshots(drill: RaftServers, directory: string) {
  const module = await import(pathToFileURL(join(drill.directory, 'raft-kv/fsm.js')).href);
  const states = [];
  for (const { id } of await listSnapshots(join(directory, 'snapshots'))) {
    const file = join(directory, 'snapshots', id, 'state.bin');
    const fsm = module.default();
    await fsm.restore(createReadStream(file));
    const chunks: Uint8Array[] = [];
    await fsm.snapshot().persist({ write: (chunk: Uint8Array) => chunks.push(Buffer.from(chunk)) });
    states.push({
      index: Number(id.split('-')[1]),
      records: new Map<string, string>(fsm.records()),
      isReproduced: Buffer.concat(chunks).equals(readFileSync(file)),
    });
  }
  return states;
}

/** Step 14 with a backup. */
export async function startFromBackup(drill: RaftServers, backup: string, clusterID: string) {
  await drill.bootstrap();
  for (const name of NAMES) await drill.ready(name);
  const flags = ['--yes', '--skip-save', '--from-cluster', clusterID];
  await run('restore', backup, drill.address('node1'), ...flags);
}

/** Step 14 without a backup. */
export async function startFromCopy(drill: RaftServers, copy: string): Promise<void> {
  cpSync(copy, join(drill.directory, 'node1'), { recursive: true });
  await run('recover', join(drill.directory, 'node1'), '--copy');
  await drill.start('node1');
}

/** Steps 17 to 20. */
export async function restartFromNewSnapshot(drill: RaftServers): Promise<void> {
  await run('snapshot', drill.address('node1'), '--yes');
  expect((await quorate(['status', drill.address('node1')])).out).not.toContain('snapshot ');
  await drill.kill('node1', 'SIGTERM');
  const snapshots = join(drill.directory, 'node1', 'snapshots');
  const [, ...older] = await listSnapshots(snapshots);
  for (const { id } of older) rmSync(join(snapshots, id), { recursive: true });
  await drill.start('node1');
}
