// Decides whether user code can have seen a buffer, which must then not be freed; see
// free-buffer.ts. Only an object that the library has marked is trusted, and only while all its
// methods are the library's own. A wrapper or a proxy is another object, so it is never trusted.

type Methods = ReadonlyMap<string | symbol, unknown>;

const originalMethods = new WeakMap<object, Methods>();
/** Each private stream, and the stream that it wraps, if any. */
const privateStreams = new WeakMap<object, object | null>();
const copyingStores = new WeakSet<object>();
const disposableRequests = new WeakSet<object>();

/** Returns a method or getter without calling it. */
function methodOf(prototype: object, key: string | symbol): unknown {
  const descriptor = Reflect.getOwnPropertyDescriptor(prototype, key);
  return descriptor?.value ?? descriptor?.get;
}

/**
 * Records the methods of a class whose instances are marked here. The class and each of its base
 * classes must call this in a `static` block, which runs before user code can patch them.
 */
export function recordMethods(prototype: object): void {
  const keys = Reflect.ownKeys(prototype);
  originalMethods.set(prototype, new Map(keys.map((key) => [key, methodOf(prototype, key)])));
}

/** False for a prototype that was never recorded, such as that of a user's subclass. */
function isOriginalPrototype(prototype: object): boolean {
  const methods = originalMethods.get(prototype);
  const keys = Reflect.ownKeys(prototype);
  if (keys.length !== methods?.size) return false;
  return keys.every((key) => methods.get(key) === methodOf(prototype, key));
}

/** True if no method of `instance` has been replaced, on itself or in its prototype chain. */
function hasOriginalMethods(instance: object): boolean {
  const first = Reflect.getPrototypeOf(instance);
  if (first === null || Reflect.ownKeys(instance).some((key) => key in first)) return false;
  let prototype: object | null = first;
  while (prototype !== Object.prototype) {
    if (prototype === null || !isOriginalPrototype(prototype)) return false;
    prototype = Reflect.getPrototypeOf(prototype);
  }
  return true;
}

/**
 * Declares that a reader, sink, connection, pipeline or transport of this library neither keeps the
 * chunks that pass through it nor shows them to other code, and that no two chunks that it produces
 * share memory.
 *
 * @param wrapped the stream that the chunks also pass through, which must be and stay private too
 */
export function markPrivateStream(stream: object, wrapped: object | null = null): void {
  if (wrapped === null || isPrivateStream(wrapped)) privateStreams.set(stream, wrapped);
}

/**
 * True after {@link markPrivateStream}, unless a method has been replaced. That can happen at any
 * time, so ask before the stream starts, and again for each chunk.
 */
export function isPrivateStream(stream: object): boolean {
  const wrapped = privateStreams.get(stream);
  if (wrapped === undefined || !hasOriginalMethods(stream)) return false;
  return wrapped === null || isPrivateStream(wrapped);
}

/** Declares that every read of a log store of this library returns new copies. */
export function markCopyingStore(store: object): void {
  copyingStores.add(store);
}

/** True after {@link markCopyingStore}, unless a method has been replaced. Ask before each read. */
export function isCopyingStore(store: object): boolean {
  return copyingStores.has(store) && hasOriginalMethods(store);
}

/** Declares that nothing needs the data of an AppendEntries request's entries once it is sent. */
export function markDisposableRequest(request: object): void {
  disposableRequests.add(request);
}

/** True after {@link markDisposableRequest}. */
export function isDisposableRequest(request: object): boolean {
  return disposableRequests.has(request);
}
