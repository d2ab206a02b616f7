import { constants, PerformanceObserver } from 'node:perf_hooks';
import process from 'node:process';

const TICK_MS = 50;
const MIN_PAUSE_MS = 100;

function logPause(what: string, startMs: number, durationMs: number): void {
  const start = new Date(performance.timeOrigin + startMs).toISOString();
  console.error(`${start} [PAUSE] ${Math.round(durationMs)} ms: ${what}`);
}

/**
 * Logs long garbage collections and event loop stalls, to explain a lost leadership. A stall that
 * used little CPU time means that the process was descheduled or blocked in a system call.
 */
export function logPauses(): void {
  new PerformanceObserver((list) => {
    for (const { startTime, duration } of list.getEntries()) {
      if (duration >= MIN_PAUSE_MS) logPause('garbage collection', startTime, duration);
    }
  }).observe({ entryTypes: ['gc'] });
  let lastMs = performance.now();
  let lastUsage = process.cpuUsage();
  setInterval(() => {
    const gapMs = performance.now() - lastMs;
    if (gapMs >= TICK_MS + MIN_PAUSE_MS) {
      const { user, system } = process.cpuUsage(lastUsage);
      const cpu = `${Math.round(user / 1000)} ms user, ${Math.round(system / 1000)} ms system`;
      logPause(`event loop stall (CPU time: ${cpu})`, lastMs, gapMs);
    }
    lastMs = performance.now();
    lastUsage = process.cpuUsage();
  }, TICK_MS).unref();
}

/** Adds the number of full garbage collections that V8 reported during `work` to its result. */
export async function countFullCollections(work: () => Promise<object>): Promise<object> {
  let fullCollections = 0;
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      if (entry.toJSON().detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) fullCollections += 1;
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  const result = await work().finally(() => observer.disconnect());
  return { ...result, fullCollections };
}
