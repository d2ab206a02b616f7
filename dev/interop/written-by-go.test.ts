import { execFile } from 'node:child_process';
import { copyFile, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../fixtures/machine.ts';
import { ROOT } from '../root.ts';

async function goRun(module: string, ...args: readonly string[]): Promise<void> {
  await promisify(execFile)('go', ['run', ...args], {
    cwd: join(ROOT, 'dev/interop/go', module),
  });
}

async function filesIn(directory: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const name of await readdir(directory)) {
    files[name] = await readFile(join(directory, name), 'utf8');
  }
  return files;
}

it('the vectors that our tests read are the bytes that Go writes today', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  // The same flag as for the peers, so that Go compiles their packages only once.
  await goRun('vectors', '-trimpath', '.', '-out', directory);
  await goRun('gossip', '-trimpath', './vectors', '-out', directory);
  expect(await filesIn(join(ROOT, 'dev/interop/vectors'))).toEqual(await filesIn(directory));
});

it("the list of Go's exported names has what Go's type checker says of each", async () => {
  const list = join(ROOT, 'dev/parity/api-surface.json');
  const copy = join(await temporaryDirectory(onTestFinished), 'api-surface.json');
  await copyFile(list, copy);
  await goRun('surface', '.', copy);
  const parsed = async (file: string) => JSON.parse(await readFile(file, 'utf8'));
  expect(await parsed(list)).toEqual(await parsed(copy));
});
