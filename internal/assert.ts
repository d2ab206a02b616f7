/**
 * A violated invariant, which indicates a bug in quorate. Malformed data, invalid arguments and
 * disk failures are reported with other errors.
 */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
  readonly code = 'ERR_ASSERTION';
}

/**
 * Throws if `condition` is false. `message` should say what went wrong; pass a
 * function if building it on every call would be slow.
 */
export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionError(typeof message === 'string' ? message : message());
}

/** Marks a branch that the types exclude. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable case: ${JSON.stringify(value)}`);
}
