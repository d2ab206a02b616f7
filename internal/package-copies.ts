/** A process can load several copies of quorate, each with its own classes and module state. */
import { invalidArgument } from './checks.ts';

/**
 * Returns the same object in every copy of quorate. Use it only where separate state would silently
 * disable a safety check. Other versions use the object too, so its shape must never change.
 */
export function sharedByCopies<T extends object>(name: string, initial: T): T {
  const key = Symbol.for(`quorate.${name}`);
  if (!(key in globalThis)) Reflect.defineProperty(globalThis, key, { value: initial });
  return Reflect.get(globalThis, key) ?? initial;
}

/**
 * Creates the error for a component that works only with the copy of quorate that created it. A
 * second copy is not an error in itself, because stores, observers and `newWorkerFSM` work across
 * copies. A `withSnapshotWorker` FSM and a built-in transport do not.
 */
export function otherCopyError(name: string): Error {
  return invalidArgument(
    `${name} was created by another copy of quorate. Run "npm ls quorate" to find the copies, ` +
      'and install or bundle only one',
  );
}
