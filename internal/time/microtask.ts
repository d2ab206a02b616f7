const settled = Promise.resolve();

/**
 * Runs `run` after the current code, before any timer or event. An error in `run` becomes an
 * unhandled rejection. `queueMicrotask` takes about 2.5 times as long on Node.js 20 and 24, and
 * equally long on Node.js 26.
 */
export function runMicrotask(run: () => void): void {
  void settled.then(run);
}
