import { defineConfig } from 'vitest/config';

const MINUTE_MS = 60_000;

/** Tests in real browsers. One process runs them all, on one connection to each browser. */
export default defineConfig({
  test: {
    environment: 'node',
    include: ['**/*.browser.test.ts'],
    exclude: ['**/node_modules/**', 'dist/**'],
    globalSetup: 'dev/browser/start-browsers.ts',
    pool: 'forks',
    maxWorkers: 1,
    isolate: false,
    testTimeout: MINUTE_MS,
    hookTimeout: MINUTE_MS,
    reporters: ['verbose'],
  },
});
