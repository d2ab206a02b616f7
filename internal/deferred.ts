/** A promise together with the two functions that settle it. The first call wins. */
export interface Deferred<T> {
  readonly promise: Promise<T>;
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** Makes a {@link Deferred}. */
export function newDeferred<T>(): Deferred<T> {
  return Promise.withResolvers<T>();
}
