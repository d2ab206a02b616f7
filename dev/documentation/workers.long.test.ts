import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { quorate } from '../fixtures/admin/admin-cluster.ts';
import { initCluster } from '../processes/cluster/http-service.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { killChildren, startProgram } from '../processes/cluster/program.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { readCodeBlocks } from './page-service.ts';

/** Forks four `node:cluster` processes, like pm2, and forwards SIGTERM to them. */
const PRIMARY = `
  import cluster from 'node:cluster';
  cluster.setupPrimary({ exec: process.argv[2] });
  const all = [1, 2, 3, 4].map(() => cluster.fork());
  process.once('SIGTERM', () => all.forEach((one) => one.process.kill()));`;

it('runs the docs/replicas/diskless-workers.md job on one of four diskless workers, which all leave on SIGTERM', async () => {
  const directory = userDirectory();
  onTestFinished(() => killChildren().then(() => rm(directory, { recursive: true, force: true })));
  const addresses = [await freeAddress(), await freeAddress(), await freeAddress()];
  const save = async (name: string, program: string): Promise<string> => {
    const adapted = program
      .replace(/127\.0\.0\.1:700(\d)/g, (_, number) => addresses[number - 1] ?? '')
      .replace('`data/', `\`${directory}/data/`)
      .replace('new Date()', "new Date('2026-12-17T03:05:00Z')")
      .replace('60_000)', '100)');
    await writeFile(join(directory, name), adapted);
    return join(directory, name);
  };
  const [replica = '', worker = ''] = readCodeBlocks('docs/replicas/diskless-workers.md', 'js');
  const script = await save('replica.mjs', replica);
  for (const id of ['a', 'b', 'c']) startProgram(script, [id]);
  await initCluster(addresses[0] ?? '');
  const primary = startProgram(await save('primary.mjs', PRIMARY), [
    await save('worker.mjs', worker),
  ]);
  const waitForWorkerCount = (count: number) =>
    waitFor(`${count} diskless workers`, async () => {
      const { health, disklessWorkers } = JSON.parse(
        (await quorate('status', addresses[0] ?? '', '--json')).out,
      );
      return health === 'HEALTHY' && disklessWorkers === count;
    });
  await waitForWorkerCount(4);
  await primary.waitForOutput('sending the invoices');
  expect(await primary.kill('SIGTERM')).toBe(0);
  await waitForWorkerCount(0);
  expect(primary.output).toBe('sending the invoices\n');
});
