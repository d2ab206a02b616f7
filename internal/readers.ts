import { describe, readOptions, throwInvalid } from './checks.ts';

/**
 * Checks what a caller gave, and returns it in a form that the caller cannot change. Throws
 * `ERR_INVALID_ARGUMENT` with `name`, which is the path of the option.
 */
export type Reader<T> = (name: string, value: unknown) => T;

/** A reader for each key; the compiler so tells of an option that has none. */
export type Readers<T> = { readonly [Key in keyof T]-?: Reader<Exclude<T[Key], undefined>> };

/** Reads a string that is not empty. */
export const readText: Reader<string> = (name, value) =>
  typeof value === 'string' && value !== '' ? value : throwInvalid(name, 'a string', value);

/** Reads a string that may be empty. */
export const readString: Reader<string> = (name, value) =>
  typeof value === 'string' ? value : throwInvalid(name, 'a string', value);

/** Reads a finite number. */
export const readNumber: Reader<number> = (name, value) =>
  Number.isFinite(value) ? Number(value) : throwInvalid(name, 'a finite number', value);

/** Reads a whole number from 1. */
export const readCount: Reader<number> = (name, value) =>
  Number.isSafeInteger(value) && Number(value) >= 1
    ? Number(value)
    : throwInvalid(name, 'a whole number from 1', value);

/** Reads true or false. */
export const readFlag: Reader<boolean> = (name, value) =>
  typeof value === 'boolean' ? value : throwInvalid(name, 'true or false', value);

/** Reads one of these strings. */
export function oneOf<const T extends string>(...choices: readonly T[]): Reader<T> {
  return (name, value) =>
    choices.find((choice) => choice === value) ??
    throwInvalid(name, `one of ${choices.join(', ')}`, value);
}

/** Reads an array. */
export function listOf<T>(read: Reader<T>): Reader<T[]> {
  return (name, value) => {
    if (!Array.isArray(value)) return throwInvalid(name, 'an array', value);
    return Array.from(value, (element, place) => read(`${name}[${place}]`, element));
  };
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
