import process from 'node:process';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type Collection, observeCollections } from './gc-observer.ts';

it('reports the full collection that unused buffers cause', async () => {
  const full: Collection[] = [];
  onTestFinished(observeCollections((one) => one.isFull && full.push(one)));
  // Buffers that are never written occupy no memory.
  const buffers: ArrayBuffer[] = [];
  while (full.length === 0 && buffers.length < 64) {
    buffers.push(new ArrayBuffer(64 << 20));
    await nextTurn();
  }
  expect(full[0]?.busyMs).toBeGreaterThan(0);
  expect(full[0]?.startMs).toBeLessThan(performance.now());
});

it('holds nothing that keeps the process alive', () => {
  const before = process.getActiveResourcesInfo();
  onTestFinished(observeCollections(() => {}));
  expect(process.getActiveResourcesInfo()).toEqual(before);
});
