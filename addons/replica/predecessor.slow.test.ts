import process from 'node:process';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../../dev/fixtures/bundled-program.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { killChildren, Program } from '../../dev/processes/cluster/program.ts';

const program = await bundleProgram(`
  import { durableMap, startReplica } from './addons/replica/index.ts';
  const [data, a, command] = process.argv.slice(2);
  const machine = durableMap(data + '/map');
  const config = { heartbeatTimeout: 100, electionTimeout: 100, leaderLeaseTimeout: 100 };
  const replica = await startReplica({ cluster: 'c', id: 'a', peers: { a }, data, machine, config });
  if (command === 'init') await replica.init(60_000);
  await replica.sync(60_000);
  const write = () => replica.apply({ set: ['n', (machine.get('n') ?? 0) + 1] }, 60_000);
  process.stdin.once('data', async () => {
    await write();
    await replica.close();
    process.exit();
  });
  console.log('found', machine.get('n'));`);

afterEach(killChildren);

it('waits for the previous process to exit without disrupting it', async () => {
  const args = [await temporaryDirectory(onTestFinished), await freeAddress()];
  const start = (...more: string[]) => new Program([process.execPath, program, ...args, ...more]);
  const old = start('init');
  await old.waitForOutput('found undefined');
  const next = start();
  await next.waitForOutput('for a directory in use');
  old.child.stdin.write('\n');
  expect(await old.exited).toBe(0);
  await next.waitForOutput('found');
  expect(next.output).toBe('found 1\n');
});
