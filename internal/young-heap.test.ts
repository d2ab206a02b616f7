import { constants, PerformanceObserver, performance } from 'node:perf_hooks';
import { expect, it, onTestFinished } from 'vitest';
import { fillYoungHeap } from './young-heap.ts';

it('has the young heap collected long before the bytes of buffers count', async () => {
  let collections = 0;
  let endMs = Number.POSITIVE_INFINITY;
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind }: { kind?: unknown } = 'detail' in entry ? Object(entry.detail) : {};
      if (kind === constants.NODE_PERFORMANCE_GC_MINOR && entry.startTime < endMs) collections += 1;
    }
  });
  onTestFinished(() => observer.disconnect());
  observer.observe({ entryTypes: ['gc'] });
  for (let i = 0; i < 16_384; i += 1) fillYoungHeap(65_536);
  endMs = performance.now();
  // 512 MiB of nothing, and the young heap of Node 24 has up to 64. The observer is told later.
  await expect.poll(() => collections).toBeGreaterThanOrEqual(7);
});
