import { assertOptions, describe, throwInvalid } from './checks.ts';
import { assertNotFreed } from './memory/free-buffer.ts';
import { RaftError, type RaftErrorCode } from './raft-error.ts';
import { isBytes } from './type-guards.ts';

/**
 * Validates an untrusted value from a caller, peer or file and returns it typed, copying arrays and
 * objects. Throws `ERR_INVALID_ARGUMENT` mentioning `name`, the value's path.
 */
export type Validator<T> = (name: string, value: unknown) => T;

/** One validator per key, so that an option without a validator is a compile error. */
export type Validators<T> = { readonly [Key in keyof T]-?: Validator<Exclude<T[Key], undefined>> };

/** Builds a validator from a type guard. `expected` describes valid values in the error. */
export function fromTypeGuard<T>(
  expected: string,
  accepts: (value: unknown) => value is T,
): Validator<T> {
  return (name, value) => (accepts(value) ? value : throwInvalid(name, expected, value));
}

/** Validates a non-empty string. */
export const assertNonEmptyString: Validator<string> = (name, value) =>
  assertString(name, value) || throwInvalid(name, 'a string that is not empty', value);

/** Validates and trims a name or an address, which may come from a file or a list. */
export const readTrimmed: Validator<string> = (name, value) =>
  assertNonEmptyString(name, value).trim() || throwInvalid(name, 'more than spaces', value);

/** Validates a string, which may be empty. */
export const assertString = fromTypeGuard('a string', (value) => typeof value === 'string');

/** Validates a boolean. */
export const assertBoolean = fromTypeGuard('true or false', (value) => typeof value === 'boolean');

/** Validates a `Uint8Array` without copying it. Rejects one whose memory is gone. */
export const assertBytes: Validator<Uint8Array> = (name, value) => {
  if (!isBytes(value)) return throwInvalid(name, 'a Uint8Array', value);
  assertNotFreed(name, value);
  return value;
};

/** Validates a finite number. */
export const assertFiniteNumber: Validator<number> = (name, value) =>
  Number.isFinite(value) ? Number(value) : throwInvalid(name, 'a finite number', value);

/** Builds a validator for integers from `min` to `max`, inclusive. */
export function integerInRange(min: number, max = Number.MAX_SAFE_INTEGER): Validator<number> {
  const range = max === Number.MAX_SAFE_INTEGER ? `>= ${min}` : `from ${min} to ${max}`;
  return (name, value) =>
    Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max
      ? Number(value)
      : throwInvalid(name, `a whole number ${range}`, value);
}

/** Validates a non-negative integer, such as an index or a term. */
export const assertIndex = integerInRange(0);

/** Validates a positive integer. */
export const assertPositiveInteger = integerInRange(1);

/** Extends a validator to accept `null`. */
export function orNull<T>(validate: Validator<T>): Validator<T | null> {
  return (name, value) => (value === null ? null : validate(name, value));
}

/** Extends a validator to accept `undefined`. */
export function optional<T>(validate: Validator<T>): Validator<T | undefined> {
  return (name, value) => (value === undefined ? undefined : validate(name, value));
}

/** Wraps a validator to throw `code` instead of `ERR_INVALID_ARGUMENT`. */
export function withCode<T>(code: RaftErrorCode, validate: Validator<T>): Validator<T> {
  return (name, value) => {
    try {
      return validate(name, value);
    } catch (error) {
      const isInvalid = error instanceof RaftError && error.code === 'ERR_INVALID_ARGUMENT';
      throw isInvalid ? new RaftError(code, error.message) : error;
    }
  };
}

/** Builds a validator that accepts only the given values. */
export function oneOf<const T extends string | number>(...choices: readonly T[]): Validator<T> {
  return (name, value) =>
    choices.find((choice) => choice === value) ??
    throwInvalid(name, `one of ${choices.join(', ')}`, value);
}

/** Validates an array without copying it or checking its elements. */
export const assertArray = fromTypeGuard<unknown[]>('an array', Array.isArray);

/** Builds a validator for an array and its elements. */
export function listOf<T>(validate: Validator<T>): Validator<T[]> {
  return (name, value) =>
    Array.from(assertArray(name, value), (element, index) =>
      validate(`${name}[${index}]`, element),
    );
}

/** Builds a validator for a plain object with arbitrary keys. */
export function recordOf<T>(
  validateKey: Validator<string>,
  validate: Validator<T>,
): Validator<Record<string, T>> {
  return (name, value) => {
    if (Object.prototype.toString.call(value) !== '[object Object]') {
      throwInvalid(name, 'a plain object', value);
    }
    const entries = Object.entries(Object(value)).map(([key, field]) => [
      validateKey(`a name in ${name}`, key),
      validate(`${name}[${describe(key)}]`, field),
    ]);
    return Object.fromEntries(entries);
  };
}

/** Builds a validator for an options object. Omits `undefined` options unless `required`. */
export function fieldsOf<T>(
  validators: Validators<T>,
  required: readonly (keyof T)[] = [],
): Validator<T> {
  const entries = Object.entries<Validator<unknown>>(validators);
  return (name, value) => {
    const given = assertOptions(name, value, Object.keys(validators));
    const prefix = name === 'options' ? '' : `${name}.`;
    const fields = entries
      .filter(([key]) => given[key] !== undefined || required.some((one) => one === key))
      .map(([key, validate]) => [key, validate(prefix + key, given[key])]);
    return Object.fromEntries(fields);
  };
}

/**
 * Builds a validator for an object written by another process, possibly of a different release.
 * Unknown fields are dropped, and missing ones are taken from `defaults`.
 */
export function objectOf<T>(
  validators: { readonly [Key in keyof T]-?: Validator<T[Key]> },
  defaults: Partial<T> = {},
): Validator<T> {
  const entries = Object.entries<Validator<unknown>>(validators);
  return (name, value) => {
    if (typeof value !== 'object' || value === null) throwInvalid(name, 'an object', value);
    const fields = entries.map(([key, validate]) => {
      const field = Reflect.get(key in value ? value : defaults, key);
      return [key, validate(`${name}.${key}`, field)];
    });
    return Object.fromEntries(fields);
  };
}

/**
 * Reads a JSON object as Go does: keys are case-insensitive, the last duplicate wins, and null
 * means absent. Returns a function that validates one field, using `absent` as its default.
 */
export function readGoObject(name: string, value: unknown) {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throwInvalid(name, 'an object', value);
  }
  const entries = Object.entries(value).filter(([, field]) => field !== null);
  const fields = new Map(entries.map(([key, field]) => [key.toLowerCase(), field]));
  return <T>(key: string, validate: Validator<T>, absent?: unknown): T =>
    validate(`${name}.${key}`, fields.get(key.toLowerCase()) ?? absent);
}
