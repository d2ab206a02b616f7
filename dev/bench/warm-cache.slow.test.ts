import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { expect, it } from 'vitest';
import { ROOT } from '../root.ts';

/** Imports modules that no static import reaches, and prints whether that needed the stripper. */
const STRIPS = `
  await import('./addons/replica/admin/open-with-admin.ts');
  await import('./snapshot/file/checksum-in-thread.ts');
  console.log(process.moduleLoadList.some((name) => name.includes('amaro')));`;

it('spares measured processes the stripper, also for modules that load on demand', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'quorate-warm-cache-'));
  const run = (cache: string, input: string) =>
    execFileSync(process.execPath, ['--input-type=module'], {
      cwd: ROOT,
      env: { NODE_COMPILE_CACHE: join(directory.path, cache) },
      encoding: 'utf8',
      input,
    }).trim();
  run('warm', `(await import('./dev/bench/warm-cache.ts')).warmCompileCache();`);
  expect([run('cold', STRIPS), run('warm', STRIPS)]).toEqual(['true', 'false']);
});
