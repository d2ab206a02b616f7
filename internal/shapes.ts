/** True when `value` has the method `name`, which may be an optional ability. */
export function hasMethod<Name extends string>(
  value: unknown,
  name: Name,
): value is Record<Name, (...args: readonly unknown[]) => unknown> {
  return typeof Object(value)[name] === 'function';
}
