import { describe, readOptions, throwInvalid } from './checks.ts';
import { RaftError, type RaftErrorCode } from './raft-error.ts';
import { isBytes } from './shapes.ts';

/**
 * Checks a value from outside: of a caller, a peer or a file. Returns it with its type, and copies
 * arrays and objects. Throws `ERR_INVALID_ARGUMENT` with `name`, which is the path of the value.
 */
export type Reader<T> = (name: string, value: unknown) => T;

/** A reader for each key; the compiler so tells of an option that has none. */
export type Readers<T> = { readonly [Key in keyof T]-?: Reader<Exclude<T[Key], undefined>> };

/** Reads a value as it is, if `accepts` does. The error says that it must be `expected`. */
export function guarded<T>(expected: string, accepts: (value: unknown) => value is T): Reader<T> {
  return (name, value) => (accepts(value) ? value : throwInvalid(name, expected, value));
}

/** Reads a string that is not empty. */
export const readText: Reader<string> = (name, value) =>
  typeof value === 'string' && value !== '' ? value : throwInvalid(name, 'a string', value);

/** Reads a string that may be empty. */
export const readString = guarded('a string', (value) => typeof value === 'string');

/** Reads true or false. */
export const readFlag = guarded('true or false', (value) => typeof value === 'boolean');

/** Reads bytes, without a copy. */
export const readBytes = guarded('a Uint8Array', (value) => isBytes(value));

/** Reads a finite number. */
export const readNumber: Reader<number> = (name, value) =>
  Number.isFinite(value) ? Number(value) : throwInvalid(name, 'a finite number', value);

/** Reads a whole number from `min` to `max`. */
export function wholeNumber(min: number, max = Number.MAX_SAFE_INTEGER): Reader<number> {
  const end = max === Number.MAX_SAFE_INTEGER ? '' : ` to ${max}`;
  return (name, value) =>
    Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max
      ? Number(value)
      : throwInvalid(name, `a whole number from ${min}${end}`, value);
}

/** Reads a whole number from 0, such as an index or a term. */
export const readIndex = wholeNumber(0);

/** Reads a whole number from 1. */
export const readCount = wholeNumber(1);

/** Reads `null`, or what `read` accepts. */
export function orNull<T>(read: Reader<T>): Reader<T | null> {
  return (name, value) => (value === null ? null : read(name, value));
}

/** Reads `undefined`, or what `read` accepts. */
export function optional<T>(read: Reader<T>): Reader<T | undefined> {
  return (name, value) => (value === undefined ? undefined : read(name, value));
}

/** Reads as `read` does, but throws `code` in place of `ERR_INVALID_ARGUMENT`. */
export function withCode<T>(code: RaftErrorCode, read: Reader<T>): Reader<T> {
  return (name, value) => {
    try {
      return read(name, value);
    } catch (error) {
      const isInvalid = error instanceof RaftError && error.code === 'ERR_INVALID_ARGUMENT';
      throw isInvalid ? new RaftError(code, error.message) : error;
    }
  };
}

/** Reads one of these values. */
export function oneOf<const T extends string | number>(...choices: readonly T[]): Reader<T> {
  return (name, value) =>
    choices.find((choice) => choice === value) ??
    throwInvalid(name, `one of ${choices.join(', ')}`, value);
}

/** Reads an array, without a copy. */
export const readArray = guarded<unknown[]>('an array', Array.isArray);

/** Reads an array and its elements. */
export function listOf<T>(read: Reader<T>): Reader<T[]> {
  return (name, value) =>
    Array.from(readArray(name, value), (element, place) => read(`${name}[${place}]`, element));
}

/** Reads a plain object whose keys are names that the caller chooses. */
export function recordOf<T>(readKey: Reader<string>, read: Reader<T>): Reader<Record<string, T>> {
  return (name, value) => {
    if (Object.prototype.toString.call(value) !== '[object Object]') {
      throwInvalid(name, 'a plain object', value);
    }
    const entries = Object.entries(Object(value)).map(([key, field]) => [
      readKey(`a name in ${name}`, key),
      read(`${name}[${describe(key)}]`, field),
    ]);
    return Object.fromEntries(entries);
  };
}

/** Reads an object of options. One that is `undefined` is left out, unless it is `required`. */
export function fieldsOf<T>(readers: Readers<T>, required: readonly (keyof T)[] = []): Reader<T> {
  const entries = Object.entries<Reader<unknown>>(readers);
  return (name, value) => {
    const given = readOptions(name, value, Object.keys(readers));
    const prefix = name === 'options' ? '' : `${name}.`;
    const fields = entries
      .filter(([key]) => given[key] !== undefined || required.some((one) => one === key))
      .map(([key, read]) => [key, read(prefix + key, given[key])]);
    return Object.fromEntries(fields);
  };
}

/**
 * Reads an object that another process has written. Another release may know other fields: those
 * without a reader are left out, and missing ones come from `defaults`.
 */
export function objectOf<T>(
  readers: { readonly [Key in keyof T]-?: Reader<T[Key]> },
  defaults: Partial<T> = {},
): Reader<T> {
  const entries = Object.entries<Reader<unknown>>(readers);
  return (name, value) => {
    if (typeof value !== 'object' || value === null) throwInvalid(name, 'an object', value);
    const fields = entries.map(([key, read]) => {
      const field = Reflect.get(key in value ? value : defaults, key);
      return [key, read(`${name}.${key}`, field)];
    });
    return Object.fromEntries(fields);
  };
}

/**
 * Reads a JSON object as Go does: keys in any case, the last of several, and null as absent.
 * Returns a function that reads one field, or `absent` in its place.
 */
export function readGoObject(name: string, value: unknown) {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throwInvalid(name, 'an object', value);
  }
  const entries = Object.entries(value).filter(([, field]) => field !== null);
  const fields = new Map(entries.map(([key, field]) => [key.toLowerCase(), field]));
  return <T>(key: string, read: Reader<T>, absent?: unknown): T =>
    read(`${name}.${key}`, fields.get(key.toLowerCase()) ?? absent);
}
