import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { findPorts } from '../../examples/demo/servers.ts';
import { readCodeBlocks } from '../documentation/page-service.ts';
import { needs } from '../fixtures/needs.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { ROOT } from '../root.ts';

const NAMES = ['a', 'b', 'c'];
const FIRST_PORT = 18_301;
const HTTP_PORTS = 1000;
const WRITE_INTERVAL_MS = 20;

function findCodeBlock(page: string, language: string, part: string): string {
  const block = readCodeBlocks(page, language).find((text) => text.includes(part));
  if (block === undefined) throw new Error(`expected a block with "${part}" in ${page}`);
  return block;
}

/** Installs the docs/replicas/quickstart.md service on free ports, with an isolated pm2. */
async function install(port: number) {
  const cwd = await temporaryDirectory(onTestFinished);
  const { PATH: path } = process.env;
  const PATH = `${join(cwd, 'node_modules/.bin')}${delimiter}${path}`;
  const env = { ...process.env, PATH, PM2_HOME: join(cwd, 'pm2') };
  const remapPorts = (text: string) =>
    text.replace(/\b([78])00([123])\b/g, (_, kind, number) =>
      String(port + Number(number) - 1 + (kind === '8' ? HTTP_PORTS : 0)),
    );
  const sh = (script: string) =>
    promisify(execFile)('sh', ['-ec', remapPorts(script)], { cwd, env });
  await writeFile(join(cwd, 'package.json'), '{}');
  await writeFile(
    join(cwd, 'server.mjs'),
    remapPorts(findCodeBlock('docs/replicas/quickstart.md', 'js', 'startReplica')),
  );
  await writeFile(
    join(cwd, 'ecosystem.config.cjs'),
    findCodeBlock('docs/replicas/deployment.md', 'js', 'apps:'),
  );
  await writeFile(
    join(cwd, 'replica.mjs'),
    remapPorts(findCodeBlock('docs/replicas/diskless-workers.md', 'js', 'data/')),
  );
  await writeFile(
    join(cwd, 'worker.mjs'),
    remapPorts(findCodeBlock('docs/replicas/diskless-workers.md', 'js', 'voter: false')),
  );
  await sh(`npm install --no-audit --no-fund --ignore-scripts pm2@7.0.4 '${ROOT}'`);
  onTestFinished(async () => void (await sh('pm2 kill')));
  const createCluster = async () => {
    await waitFor('a to ask for init', () => sh('pm2 logs a --nostream | grep "found no cluster"'));
    await sh(findCodeBlock('docs/replicas/deployment.md', 'sh', 'quorate init 127.0.0.1'));
  };
  return { sh, createCluster, logOfPm2: () => readFile(join(env.PM2_HOME, 'pm2.log'), 'utf8') };
}

it('keeps two of three voters writable during the pm2 reload in docs/replicas/deployment.md', async (context) => {
  needs(context, 'sh');
  const port = await findPorts(FIRST_PORT);
  const { sh, createCluster, logOfPm2 } = await install(port);
  const request = async (server: number, key: string, init: RequestInit = {}) => {
    const response = await fetch(`http://127.0.0.1:${port + HTTP_PORTS + server}/${key}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    return text;
  };
  const acknowledged: string[] = [];
  let rounds = 0;
  /** Writes through all servers concurrently and returns the number of successes. */
  const writeToAll = async (): Promise<number> => {
    rounds += 1;
    const writes = NAMES.map(async (name, server) => {
      const key = `${name}${rounds}`;
      await request(server, key, { method: 'PUT', body: '1' });
      acknowledged.push(key);
    });
    return (await Promise.allSettled(writes)).filter(({ status }) => status === 'fulfilled').length;
  };

  await sh(findCodeBlock('docs/replicas/deployment.md', 'sh', 'pm2 start'));
  await createCluster();
  await waitFor('three servers', async () => (await writeToAll()) === 3);
  let isOver = false;
  const reloaded = sh(findCodeBlock('docs/replicas/deployment.md', 'sh', 'pm2 reload')).finally(
    () => {
      isOver = true;
    },
  );
  const serving = new Set<number>();
  while (!isOver) {
    serving.add(await writeToAll());
    await sleep(WRITE_INTERVAL_MS);
  }
  await reloaded;

  expect(Math.min(...serving)).toBe(2);
  // Every process shut down gracefully instead of being killed.
  const exits = (await logOfPm2()).matchAll(
    /App \[(\w):\d\] exited with code \[(\d+)\] via signal \[(\w+)/g,
  );
  expect([...exits].map((end) => end.slice(1))).toEqual(NAMES.map((name) => [name, '0', 'SIGINT']));
  for (const key of acknowledged) expect(await request(0, key), key).toBe('1\n');
});

it('starts and reloads four diskless workers under pm2 as in docs/replicas/diskless-workers.md', async (context) => {
  needs(context, 'sh');
  const { sh, createCluster, logOfPm2 } = await install(await findPorts(FIRST_PORT));
  const [start = '', reload = ''] = findCodeBlock(
    'docs/replicas/diskless-workers.md',
    'sh',
    'pm2 start',
  ).split('\n');
  const fourWorkers = () =>
    waitFor('four diskless workers', async () => {
      const { stdout } = await sh('quorate status 127.0.0.1:7001');
      return stdout.includes('workers: 4\n');
    });
  await sh('for id in a b c; do pm2 start replica.mjs --name $id -- $id; done');
  await createCluster();
  await sh(start);
  await fourWorkers();
  await sh(reload);
  await fourWorkers();
  const exits = (await logOfPm2()).matchAll(/App \[worker:\w+\] exited with code \[(\d+)\]/g);
  expect([...exits].map(([, code]) => code)).toEqual(['0', '0', '0', '0']);
});
