import { defineConfig } from 'vitest/config';

/** The steps share one deployment on the local cluster, so the run ends at the first failure. */
export default defineConfig({
  test: {
    include: ['dev/kubernetes/*.test.ts'],
    bail: 1,
    testTimeout: 10 * 60_000,
    hookTimeout: 5 * 60_000,
    reporters: ['verbose'],
  },
});
