import { execFile } from 'node:child_process';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { codeBlocks } from './code-blocks.ts';
import { remapPortsAndPaths } from './terminals.ts';

const PAGES = ['docs/replicas/backup-and-restore.md', 'docs/operations/backup-and-restore.md'];
const NPX = 'npx() { shift 2; node node_modules/quorate/dist/bundle/addons/cli/main.js "$@"; }';
const QUORATE = 'npx --no-install quorate';

/**
 * Starts three replicas. Given a script, writes a value and runs it; otherwise prints the value.
 */
const CLUSTER = `
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { replicatedMap, startReplica } from 'quorate/replica';

const [directory, script] = process.argv.slice(2);
const peers = { a: '127.0.0.1:7431', b: '127.0.0.1:7432', c: '127.0.0.1:7433' };
const all = await Promise.all(Object.keys(peers).map(async (id) => {
  const machine = replicatedMap();
  const data = directory + '/' + id;
  const replica = await startReplica({ cluster: 'settings', id, peers, data, machine });
  if (script !== undefined && id === 'a') await replica.init(60_000);
  await replica.sync(60_000);
  return { replica, machine };
}));
if (script === undefined) {
  console.log('limit:', all.map(({ machine }) => machine.get('limit')).join(' '));
} else {
  await all[0].replica.apply({ set: ['limit', 10] });
  process.stdout.write((await promisify(execFile)('sh', ['-e', script])).stdout);
}
for (const { replica } of all) await replica.close();
`;

let cwd = '';
async function run(script: string): Promise<string> {
  return (await promisify(execFile)('sh', ['-ec', `${NPX}\n${script}`], { cwd })).stdout;
}

function documentedInvocation(subcommand: string): string {
  // The blocks inside numbered steps are indented.
  const blocks = PAGES.flatMap((page) => codeBlocks(page, readText(page).replace(/^ {3}/gm, '')));
  const block = blocks.find(({ text }) => text.startsWith(`${QUORATE} ${subcommand} `))?.text;
  if (block === undefined) throw new Error(`expected a block with "${subcommand}" in ${PAGES}`);
  return block.replace('10.0.0.1:7400', '127.0.0.1:7432');
}

let printed = '';
beforeAll(async () => {
  cwd = userDirectory();
  const reading = ['status', 'log', 'locks'].map(
    (subcommand) =>
      `${QUORATE} ${subcommand} 127.0.0.1:7432 --json > ${subcommand}.json || test $? = 1`,
  );
  const script = [NPX, documentedInvocation('backup'), ...reading].join('\n');
  const [cluster = '', saving = ''] = await remapPortsAndPaths([CLUSTER, script], cwd);
  await writeFile(join(cwd, 'cluster.mjs'), cluster);
  await writeFile(join(cwd, 'save.sh'), saving);
  printed = await run('node cluster.mjs old save.sh');
});
afterAll(() => rm(cwd, { recursive: true, force: true }));

it('backs up a running cluster and restores it with the documented steps', async () => {
  expect(printed).toContain('settings');
  const { clusterID } = JSON.parse(await run('cp -R old data; cat status.json'));
  const reset = (id: string) =>
    run(
      documentedInvocation('reset data/a')
        .replace('data/a', `data/${id}`)
        .replace('OLD-CLUSTER-ID', clusterID),
    );
  expect(await run(documentedInvocation('inspect'))).toContain('A backup of replicas');
  await Promise.all(['a', 'b', 'c'].map(reset));
  expect(await run(documentedInvocation('restore'))).toContain('ok: restored into');

  // Repeating the steps after an interruption must keep the restored data.
  await expect(reset('a')).rejects.toThrow(`expected data from cluster ${clusterID}`);
  await reset('b');
  await expect(run(documentedInvocation('restore'))).rejects.toThrow('expected an empty directory');
  expect(await run('node cluster.mjs data')).toBe('limit: 10 10 10\n');
});

it('starts a cluster from copied volumes with the documented steps', async () => {
  const { clusterID } = JSON.parse(await run('cp -R old volumes; cat status.json'));
  const recover = documentedInvocation('recover').replace('copy/a', 'volumes/a');
  expect(await run(`${recover.trim()} 2>&1`)).toContain(clusterID);
  for (const id of ['b', 'c']) {
    const reset = documentedInvocation('reset copy/b').replace('copy/b', `volumes/${id}`);
    await run(reset.replace('OLD-CLUSTER-ID', clusterID));
  }
  expect(await run('node cluster.mjs volumes')).toBe('limit: 10 10 10\n');
});

it('documents every field that --json prints', async () => {
  const read = async (subcommand: string) => JSON.parse(await run(`cat ${subcommand}.json`));
  const [status, log, locks] = await Promise.all(['status', 'log', 'locks'].map(read));
  const fields = [status, status.servers[0], log, log.entries[0], locks].flatMap(Object.keys);
  const page = readText('docs/reference/cli.md') + readText('docs/replicas/cli.md');
  expect(fields.filter((field) => !page.includes(`\`${field}\``))).toEqual([]);
});

it('restores a backup taken from a data directory', async () => {
  await run(`${QUORATE} backup old/b copy; ${QUORATE} restore copy new/c`);
  expect(await run('node cluster.mjs new')).toBe('limit: 10 10 10\n');
});

it('rejects a truncated backup or a non-empty restore target without side effects', async () => {
  const half = run(`head -c -9 monday.tar.gz > half; ${QUORATE} restore half other`);
  await expect(half).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining('truncated'),
  });
  await expect(
    run(documentedInvocation('inspect').replace('monday.tar.gz', 'half')),
  ).rejects.toMatchObject({
    code: 1,
  });
  expect(await readdir(cwd)).not.toContain('other');
  await expect(run(`${QUORATE} restore monday.tar.gz old/a`)).rejects.toMatchObject({ code: 2 });
});
