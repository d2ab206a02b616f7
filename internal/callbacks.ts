// TypeScript accepts an async function wherever `void` or `unknown` is expected, so any user
// callback may return a promise. A caller that does not await the result passes it to `requireSync`
// or `catchRejection`. docs/reference/callbacks.md lists the rule for each callback.

import { invalidArgument } from './checks.ts';
import { isPromiseLike } from './type-guards.ts';

/**
 * Handles the rejection of a callback that is not awaited. Does nothing unless `result` is a promise.
 *
 * Awaiting a logger or meter would let it stall the node. Validators and codecs must be synchronous
 * instead, or a later `apply()` could overtake an earlier one. Clocks and connections are called
 * too often to wrap, so they are checked once for `async` methods.
 *
 * @param onError receives the rejection reason and must not throw; by default the reason is dropped
 */
export function catchRejection(result: unknown, onError?: (reason: unknown) => void): void {
  if (isPromiseLike(result)) Promise.resolve(result).catch(onError ?? (() => {}));
}

/** Returns the result of the callback `name`. Throws `ERR_INVALID_ARGUMENT` if it is a promise. */
export function requireSync<T>(name: string, result: T): T {
  if (!isPromiseLike(result)) return result;
  catchRejection(result);
  throw invalidArgument(`${name} must be synchronous, got a promise`);
}

/**
 * Throws `ERR_INVALID_ARGUMENT` if `callback` is declared `async`, so that the mistake is reported
 * at startup. Only {@link requireSync} detects an ordinary function that returns a promise.
 */
export function checkSyncFunction(name: string, callback: unknown): void {
  if (Object.prototype.toString.call(callback) !== '[object AsyncFunction]') return;
  throw invalidArgument(`${name} must be synchronous, got an async function`);
}

/** Applies {@link checkSyncFunction} to each of `methods` that `object` has. */
export function checkSyncMethods(name: string, object: unknown, methods: readonly string[]): void {
  for (const method of methods) checkSyncFunction(`${name}.${method}`, Object(object)[method]);
}
