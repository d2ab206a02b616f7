/** One garbage collection on this thread. */
export interface Collection {
  /** When it began, in milliseconds of real time. Only differences are meaningful. */
  readonly startMs: number;
  /** How long it paused the thread, in milliseconds. This excludes incremental marking. */
  readonly pauseMs: number;
  /** True if V8 itself decided to collect the entire heap. */
  readonly isFull: boolean;
}

/**
 * Reports each garbage collection shortly after it ends, and returns a function that stops the
 * reports. Sets no timer, and does not keep the process alive. Requires Node.js.
 */
export function observeCollections(report: (collection: Collection) => void): () => void {
  const { constants, PerformanceObserver } = globalThis.process.getBuiltinModule('node:perf_hooks');
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind, flags } = entry.toJSON().detail;
      const isForced = (flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) !== 0;
      const isFull = kind === constants.NODE_PERFORMANCE_GC_MAJOR && !isForced;
      report({ startMs: entry.startTime, pauseMs: entry.duration, isFull });
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  return () => observer.disconnect();
}
