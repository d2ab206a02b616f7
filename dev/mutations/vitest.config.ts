import { join } from 'node:path';
import process from 'node:process';
import { defineConfig } from 'vitest/config';
import { ROOT } from '../root.ts';
import { applyMutant, type Mutant } from './mutant.ts';

const mutant: Mutant = JSON.parse(process.env['QUORATE_MUTANT'] ?? '');

/** Runs one mutant's test, mutating the source as it loads. See `unit-test.ts`. */
export default defineConfig({
  root: ROOT,
  plugins: [
    {
      name: 'mutate',
      enforce: 'pre',
      transform: (source, path) =>
        path === join(ROOT, mutant.file) ? applyMutant(source, mutant) : null,
    },
  ],
  test: {
    include: [mutant.test],
    // Threads die with the killed process; forks would keep running.
    pool: 'threads',
    // The cache would return the file as an earlier mutant changed it.
    fsModuleCache: false,
    bail: 1,
    reporters: 'dot',
    testTimeout: 60_000,
  },
});
