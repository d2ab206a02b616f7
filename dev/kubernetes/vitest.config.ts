import { defineConfig } from 'vitest/config';

/** Scenarios on the local cluster. They mostly wait for pods and DNS, so several run at once. */
export default defineConfig({
  test: {
    include: ['dev/kubernetes/*.test.ts'],
    maxConcurrency: 4,
    testTimeout: 25 * 60_000,
    hookTimeout: 2 * 60_000,
    reporters: ['verbose'],
  },
});
