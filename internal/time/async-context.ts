const asyncHooks = globalThis.process?.getBuiltinModule?.('node:async_hooks');

/** Calls `work` synchronously in a captured async context, and returns its result. */
export type RunInContext = <T>(work: () => T) => T;

/**
 * Captures the current `AsyncLocalStorage` context. Has no effect in browsers.
 *
 * A loop that serves many requests would otherwise inherit the context of the request that woke it,
 * and pass that context to user callbacks, timers and sockets. Such a loop captures a context when
 * it is constructed and enters it whenever it wakes.
 *
 * Preserving each caller's context would add a cost per entry, and would let a state machine depend
 * on values that followers do not have. Node.js has no API for entering an empty context.
 */
export function captureAsyncContext(): RunInContext {
  if (asyncHooks === undefined) return (work) => work();
  const resource = new asyncHooks.AsyncResource('quorate');
  return (work) => resource.runInAsyncScope(work);
}
