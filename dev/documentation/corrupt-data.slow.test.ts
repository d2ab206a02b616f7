import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../internal/random.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { killChildren, runProgram } from '../processes/cluster/program.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { flipBit, recordTargets } from '../processes/faults/corruption.ts';
import { RUNBOOK, startRunbookNodes } from './runbook-nodes.ts';

const quorate = (args: string[] = []) => runProgram('dist/bundle/addons/cli/main.js', args);

afterEach(killChildren);

it(`replaces a Raft node's corrupt data by following ${RUNBOOK}`, async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const { ids, peer, start, stop, read, write, commands } = await startRunbookNodes(directory);
  await write(ids, 'greeting', 'before corruption');
  // Corruption in the last write would be indistinguishable from a torn write.
  await write(ids, 'later', '1');
  await stop('c');
  const entry = (await recordTargets(join(directory, 'c'))).find(({ name }) => name === 'log 3');
  if (entry === undefined) throw new Error('expected entry 3 in the log');
  await flipBit(entry, seededRandom(1));
  await start('c');
  await waitFor('c to stop', async () => (await peer('c').request('state')).state === 'Shutdown');
  expect(peer('c').log).toContain('log 3 is corrupt on disk');
  await peer('c').kill();
  await write(['a', 'b'], 'meanwhile', '2');

  const [verify] = commands('verify');
  const [reset] = commands('reset');
  const [add = []] = commands('members add');
  const { code, out } = await quorate(verify);
  expect(code).toBe(1);
  expect(out).toMatch(/^bad: .*index 3: log 3 is corrupt on disk/m);
  expect(out).toMatch(/^do: .*#reset-a-server.*new\s+ID/ms);
  expect(await quorate(reset)).toMatchObject({ code: 0 });
  await start('c');
  expect(await quorate([...add, '--yes'])).toMatchObject({ code: 0 });

  expect(await read('c', 'greeting')).toBe('before corruption');
  await stop('c');
  expect(await quorate(verify)).toMatchObject({ code: 0 });
  expect(await readdir(join(directory, 'c', 'aside'))).toHaveLength(1);
});
