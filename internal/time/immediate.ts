/** Chooses the `setImmediate` to call: browsers have none, and tests replace it. */

type Schedule = (resume: () => void) => void;

const { setImmediate: initialImmediate } = globalThis;

/**
 * The platform's own `setImmediate`, captured before a test can replace it. Jest's jsdom
 * environment removes the global, and the fake timers of Vitest, Jest and Sinon have a `clock`.
 */
const platformImmediate: Schedule | undefined = [
  initialImmediate,
  globalThis.process?.getBuiltinModule?.('node:timers')?.setImmediate,
].find((candidate) => typeof candidate === 'function' && !('clock' in candidate));

/**
 * Returns a `setImmediate` substitute for browsers, which runs each callback in its own task, in
 * order. It uses messages because browsers delay nested timers by at least 4 ms.
 */
function newMacrotaskScheduler(): Schedule {
  const { port1, port2 } = new MessageChannel();
  const waiting: (() => void)[] = [];
  port1.onmessage = () => waiting.shift()?.();
  return (next) => {
    waiting.push(next);
    port2.postMessage(null);
  };
}

let schedule = platformImmediate;

/** Calls `resume` in a later turn of the real event loop, even under fake timers. */
export function realImmediate(resume: () => void): void {
  schedule ??= newMacrotaskScheduler();
  schedule(resume);
}

/** Calls the global `setImmediate`, which fake timers and the simulator may control. */
export function currentImmediate(resume: () => void): void {
  if (typeof setImmediate === 'function') setImmediate(resume);
  else realImmediate(resume);
}

/** True if the global `setImmediate` has been replaced since this module was loaded. */
export function isImmediateReplaced(): boolean {
  return globalThis.setImmediate !== initialImmediate;
}
