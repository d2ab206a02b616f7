/**
 * Node.js times only the final pause of a collection that marks the heap incrementally. Under large
 * commands, the marking steps that `--trace-gc` reports take about twice as long as that pause.
 */
const INCREMENTAL_FACTOR = 2;

/** One garbage collection on this thread. */
export interface Collection {
  /** When it began, in milliseconds of real time. Only differences are meaningful. */
  readonly startMs: number;
  /** A low estimate of how long it held the thread, in milliseconds. */
  readonly busyMs: number;
  /** True if V8 itself decided to collect the entire heap. */
  readonly isFull: boolean;
}

/**
 * Reports each garbage collection shortly after it ends, and returns a function that stops the
 * reports. Sets no timer, and does not keep the process alive. Requires Node.js.
 */
export function observeCollections(report: (collection: Collection) => void): () => void {
  const { constants, PerformanceObserver } = globalThis.process.getBuiltinModule('node:perf_hooks');
  let isMarking = false;
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind, flags } = entry.toJSON().detail;
      const isForced = (flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) !== 0;
      const isFull = kind === constants.NODE_PERFORMANCE_GC_MAJOR && !isForced;
      const busyMs = entry.duration * (isFull && isMarking ? INCREMENTAL_FACTOR : 1);
      if (kind === constants.NODE_PERFORMANCE_GC_INCREMENTAL) isMarking = true;
      if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) isMarking = false;
      report({ startMs: entry.startTime, busyMs, isFull });
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  return () => observer.disconnect();
}
