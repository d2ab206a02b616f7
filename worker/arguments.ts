/** The parameters of `withSnapshotWorker` and `newWorkerFSM`. */
import { isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Transferable } from 'node:worker_threads';
import { assertOptions, describe, throwInvalid } from '../internal/checks.ts';
import { assertNotBundled } from '../internal/files/platform.ts';
import { checkNodeVersion } from '../internal/node-version.ts';
import { isPlainObject } from '../internal/type-guards.ts';
import { assertBoolean, integerInRange, optional } from '../internal/validators.ts';
import { wrapError } from '../raft/errors.ts';
import { UNVERIFIED, type VerificationLimits } from '../raft/ports/snapshot-builder.ts';
import type { FSMModule } from './fsm-module.ts';

const MIN_HEAP_MIB = 16;
const assertHeapLimit = optional(integerInRange(MIN_HEAP_MIB));

/** Options for the thread that `withSnapshotWorker` or `newWorkerFSM` starts. */
export interface WorkerThreadOptions {
  /**
   * The thread's heap limit in MiB, 16 or more. A thread that exceeds it is terminated. With
   * `withSnapshotWorker`, the node then takes its snapshots on the main thread until it restarts.
   * With `newWorkerFSM`, the node stops. Buffers do not count toward the limit, and a single
   * allocation far beyond it can abort the whole process. Node's `--max-old-space-size` flag
   * overrides this option. Default: Node's limit for worker threads.
   */
  readonly maxHeapMiB?: number;
}

/** Options for `withSnapshotWorker`. */
export interface SnapshotWorkerOptions extends WorkerThreadOptions {
  /**
   * Once per run, the node encodes the live FSM on the main thread, with commands paused, to check
   * that the worker thread rebuilds the same state. Set this to false to skip that pause for a
   * state of 1 MiB or more. An FSM that behaves differently in the worker thread then stores wrong
   * snapshots without an error. Default: true.
   */
  readonly verifyLargeState?: boolean;
  /**
   * Set this to false to verify no build, whatever its size. That keeps the worker thread for an FSM
   * that encodes one state differently each time, such as with a timestamp, whose snapshots would
   * otherwise run on the main thread. An FSM that behaves differently in the worker thread then
   * stores wrong snapshots without an error. Overrides `verifyLargeState`. Default: true.
   */
  readonly verify?: boolean;
}

/**
 * Options for `newWorkerFSM`.
 *
 * @experimental
 */
export interface WorkerFSMOptions extends WorkerThreadOptions {
  /**
   * The objects in the factory's argument that move to the thread instead of being copied, as with
   * `structuredClone`. Every `MessagePort` must be listed. The caller can no longer use these
   * objects, even if `newWorkerFSM` fails. Default: none.
   */
  readonly transfer?: readonly object[];
}

/** A copy of a factory's argument, and the objects in it that must be transferred. */
export interface ClonedArgument {
  readonly argument: unknown;
  readonly transfer: readonly Transferable[];
}

/** Throws `ERR_INVALID_ARGUMENT` for an invalid parameter, or `ERR_UNSUPPORTED_PLATFORM`. */
export function parseSnapshotWorkerArguments(
  module: unknown,
  argument: unknown,
  options: unknown,
): {
  readonly source: FSMModule;
  readonly maxHeapMiB: number | undefined;
  readonly verification: Partial<VerificationLimits>;
} {
  const source = { url: moduleURL(module), argumentJSON: toLosslessJSON(argument) };
  const given = assertOptions('options', options, ['maxHeapMiB', 'verify', 'verifyLargeState']);
  const maxHeapMiB = assertHeapLimit('maxHeapMiB', given.maxHeapMiB);
  const verifyLargeState =
    optional(assertBoolean)('verifyLargeState', given.verifyLargeState) ?? true;
  const verify = optional(assertBoolean)('verify', given.verify) ?? true;
  assertNotBundled();
  checkNodeVersion();
  return { source, maxHeapMiB, verification: verify ? { verifyLargeState } : UNVERIFIED };
}

/** Throws like {@link parseSnapshotWorkerArguments}. */
export function parseWorkerFSMArguments(
  module: unknown,
  argument: unknown,
  options: unknown,
): {
  readonly url: string;
  readonly cloned: ClonedArgument;
  readonly maxHeapMiB: number | undefined;
} {
  const url = moduleURL(module);
  const given = assertOptions('options', options, ['maxHeapMiB', 'transfer']);
  const maxHeapMiB = assertHeapLimit('maxHeapMiB', given.maxHeapMiB);
  assertNotBundled();
  checkNodeVersion();
  return { url, cloned: cloneArgument(argument, given.transfer ?? []), maxHeapMiB };
}

/** Clones the argument before the thread starts, so that later changes to it have no effect. */
function cloneArgument(argument: unknown, transfer: unknown): ClonedArgument {
  if (!Array.isArray(transfer)) return throwInvalid('transfer', 'an array', transfer);
  try {
    return structuredClone({ argument, transfer }, { transfer });
  } catch (error) {
    const text =
      'the factory argument must be cloneable, with each MessagePort in options.transfer';
    throw wrapError('ERR_INVALID_ARGUMENT', text, error);
  }
}

function moduleURL(module: unknown): string {
  const location: unknown = typeof module === 'string' ? module : Object(module).href;
  if (typeof location === 'string') {
    if (isAbsolute(location)) return pathToFileURL(location).href;
    if (URL.canParse(location)) return location;
  }
  const expected = "an absolute path or a URL, such as new URL('./fsm.js', import.meta.url)";
  return throwInvalid('module', expected, module);
}

/** Like `JSON.stringify`, but rejects values that it would silently drop or convert. */
function toLosslessJSON(argument: unknown): string | undefined {
  function check(this: Record<string, unknown>, key: string): unknown {
    const value = this[key];
    const isJSON =
      value === null ||
      typeof value === 'string' ||
      typeof value === 'boolean' ||
      Number.isFinite(value) ||
      Array.isArray(value) ||
      isPlainObject(value);
    if (isJSON || (value === undefined && !Array.isArray(this))) return value;
    const found = typeof value === 'object' ? 'a class instance' : describe(value);
    throw new Error(key === '' ? `got ${found}` : `property "${key}" is ${found}`);
  }
  try {
    return JSON.stringify(argument, check);
  } catch (error) {
    throw wrapError('ERR_INVALID_ARGUMENT', 'the factory argument must be a JSON value', error);
  }
}
