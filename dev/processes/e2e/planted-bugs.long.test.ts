import { execFile } from 'node:child_process';
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { editsOf } from '../../planted-bugs/mutant.ts';
import { applyEdit } from '../../planted-bugs/plant.ts';
import { HANGS, type TestedBug, testedBugs } from './planted-bugs.ts';

/** For those that hang; a test that is only slow would not show that no bug is missed. */
const HANGS_AFTER_MS = 3000;
const NOT_COPIED = new Set(['node_modules', 'dist', 'coverage', 'data', 'docs', 'interop']);

/** Copies the sources to where packages are found, and plants the bug there. */
async function copyWith(bug: TestedBug, folder: string): Promise<void> {
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  for (const name of await readdir('.')) {
    if (NOT_COPIED.has(name) || name.startsWith('.')) continue;
    await cp(name, join(folder, name), { recursive: true });
  }
  for (const edit of editsOf(bug)) {
    const path = join(folder, edit.file);
    await writeFile(path, applyEdit(await readFile(path, 'utf8'), edit));
  }
}

/** Runs the test that must fail, and no other one; gives what the runner prints. */
async function outputOf({ test, caughtBy, failure }: TestedBug, folder: string): Promise<string> {
  const runner = join(process.cwd(), 'node_modules/vitest/vitest.mjs');
  const title = caughtBy.replace(/[()]/g, '\\$&');
  const args = [runner, 'run', test, '--testNamePattern', title, '--reporter=dot'];
  if (failure === HANGS) args.push(`--testTimeout=${HANGS_AFTER_MS}`);
  const options = { cwd: folder, env: { ...process.env, NO_COLOR: '1' } };
  return new Promise((resolve) => {
    execFile(process.execPath, args, options, (_, out, err) => resolve(out + err));
  });
}

describe('a bug that only the machine can show', () => {
  it.each(testedBugs)('is caught: $title', async (plant) => {
    const folder = join(process.cwd(), 'dist/planted', `test-${plant.name}`);
    try {
      await copyWith(plant, folder);
      // A test that runs for several stores is named once for each, and then comes the reason.
      const [, ...failures] = (await outputOf(plant, folder)).split(`> ${plant.caughtBy}\n`);
      expect(failures.at(-1)).toContain(plant.failure);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  });
});
