/** Returns a prototype that forwards every member to `target`, which may use private fields. */
export function forwardTo(target: object): object {
  // A proxy cannot replace the methods of a frozen object, so it wraps a derived object instead.
  return new Proxy(Object.create(target), {
    set: (_, name, value) => Reflect.set(target, name, value),
    get(_, name) {
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' && name !== 'constructor' ? value.bind(target) : value;
    },
  });
}
