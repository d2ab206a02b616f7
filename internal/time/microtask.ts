const settled = Promise.resolve();

/**
 * Runs `run` after the current code, before any timer or event. An error in `run` becomes an
 * unhandled rejection. Unlike `queueMicrotask`, this is not replaced by fake timers.
 */
export function runMicrotask(run: () => void): void {
  void settled.then(run);
}

/** The microtasks that run back to back, with no timer or I/O callback between them. */
export interface MicrotaskRun {
  readonly isOver: boolean;
}

/** Captured before a test can replace it. Undefined in browsers. */
const nextTick = globalThis.process?.nextTick;
let currentRun = { isOver: true };

function endRun(): void {
  currentRun.isOver = true;
}

/**
 * Returns the run that the calling microtask belongs to. Until it is over, the thread has not waited
 * for anything. A browser cannot tell when a run ends, so there every run is already over.
 */
export function currentMicrotaskRun(): MicrotaskRun {
  if (currentRun.isOver && nextTick !== undefined) {
    currentRun = { isOver: false };
    nextTick(endRun);
  }
  return currentRun;
}
