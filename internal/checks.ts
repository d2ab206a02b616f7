import { editDistance } from './edit-distance.ts';
import { RaftError, type RaftErrorCode } from './raft-error.ts';
import { hasSecret, REDACTED } from './redact.ts';
import { hasMethod, isError } from './type-guards.ts';

/**
 * Describes a value for an error message: its type, and the value if that is short and does not
 * look like a secret.
 */
export function describe(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'an array';
  if (typeof value === 'object') {
    const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
    return tag === 'Object' ? 'an object' : `${/^[AEIO]/.test(tag) ? 'an' : 'a'} ${tag}`;
  }
  if (typeof value === 'string')
    return hasSecret(value) ? REDACTED : JSON.stringify(value.slice(0, 40));
  if (typeof value === 'function' || typeof value === 'symbol') return `a ${typeof value}`;
  return String(value);
}

/** Throws `ERR_INVALID_ARGUMENT` with the expected and actual value. */
export function throwInvalid(name: string, expected: string, value: unknown): never {
  throw invalidArgument(`${name} must be ${expected}, got ${describe(value)}`);
}

/** Like {@link throwInvalid}, but omits the value, because errors end up in logs. */
export function throwInvalidSecret(name: string, expected: string, value: unknown): never {
  throw invalidArgument(`${name} must be ${expected}, got a value of type ${typeof value}`);
}

/** Creates an `ERR_INVALID_ARGUMENT` error with a custom message; see also {@link throwInvalid}. */
export function invalidArgument(text: string): RaftError {
  return new RaftError('ERR_INVALID_ARGUMENT', text);
}

/** True if `found` is a newer version of the format `known`, such as `quorate wal 3`. */
export function isLaterFormat(found: string, known: string): boolean {
  const at = known.lastIndexOf(' ') + 1;
  if (!found.startsWith(known.slice(0, at)) || !/^\d+$/.test(found.slice(at))) return false;
  return Number(found.slice(at)) > Number(known.slice(at));
}

/** Creates the error for data in a newer format version than this release supports. */
export function unknownVersion(
  code: RaftErrorCode,
  format: string,
  expected: number | string,
  found: unknown,
): RaftError {
  const text = `expected version ${expected} of ${format}, got ${describe(found)}`;
  return new RaftError(code, `${text}: it was written by a newer release of quorate`);
}

/** Creates an `ERR_INVALID_CONFIG` error. */
export function invalidConfig(text: string, options?: ErrorOptions): RaftError {
  return new RaftError('ERR_INVALID_CONFIG', text, options);
}

/** Throws unless `value` is an object. */
export function checkObject(name: string, expected: string, value: unknown): void {
  if (typeof value !== 'object' || value === null) throwInvalid(name, expected, value);
}

/**
 * Throws unless `value` is a plain object with only `known` keys, so that a misspelled option is
 * not silently ignored. Returns a copy, so that each option is read only once.
 */
export function assertOptions<Key extends string>(
  name: string,
  value: unknown,
  known: readonly Key[],
  codeForUnknownKey: RaftErrorCode = 'ERR_INVALID_ARGUMENT',
): { readonly [K in Key]?: unknown } {
  if (Object.prototype.toString.call(value) !== '[object Object]') {
    // A string in place of `tls` or `discover` may be a key.
    const fail = typeof value === 'string' ? throwInvalidSecret : throwInvalid;
    fail(name, `an object with any of ${known.join(', ')}`, value);
  }
  const given: Record<string, unknown> = Object(value);
  for (const key of Object.keys(given)) {
    if (known.some((option) => option === key)) continue;
    const [nearest] = known.toSorted((a, b) => editDistance(key, a) - editDistance(key, b));
    const isNear =
      nearest !== undefined && editDistance(key, nearest) <= Math.max(2, key.length / 3);
    const hint = isNear ? `, did you mean ${nearest}?` : '.';
    const text = `${name} has no key ${describe(key)}${hint} Valid keys: ${known.join(', ')}`;
    throw new RaftError(codeForUnknownKey, text);
  }
  const copy: { [K in Key]?: unknown } = {};
  for (const key of known) if (key in given) copy[key] = given[key];
  return copy;
}

/** Throws unless `value` is a function. */
export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== 'function') throwInvalid(name, 'a function', value);
}

/** Throws unless `value` has these methods. */
export function checkMethods(name: string, value: unknown, methods: readonly string[]): void {
  const missing = methods.find((method) => !hasMethod(value, method));
  if (missing !== undefined) throwInvalid(name, `an object with ${missing}()`, value);
}

/** Throws unless `value` looks like a stream of bytes. */
export function checkStream(name: string, value: unknown): void {
  if (typeof value === 'object' && value !== null && Symbol.asyncIterator in value) return;
  throwInvalid(name, 'an AsyncIterable of Uint8Array', value);
}

/** Converts any thrown value to an Error. */
export function asError(thrown: unknown): Error {
  try {
    if (!isError(thrown)) return new Error(String(thrown));
    // Callers read the message, so a getter must throw here if at all.
    void thrown.message;
    return thrown;
  } catch {
    return new Error(describe(thrown)); // an object without `toString`, or with such a getter
  }
}
