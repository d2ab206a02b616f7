// Imports nothing from Node.js at run time, because replicas also check their options in a browser.
import { checkMethods, throwInvalidSecret } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { isBytes } from '../../internal/type-guards.ts';
import {
  assertFiniteNumber,
  assertNonEmptyString,
  fieldsOf,
  listOf,
  oneOf,
  type Validator,
} from '../../internal/validators.ts';
import type { PEM, TLSOptions } from './tls-options.ts';

/** Checks that a value has the methods of a logger. */
export const readLogger: Validator<Logger> = (name, value) => {
  checkMethods(name, value, ['trace', 'debug', 'info', 'warn', 'error']);
  return value as Logger;
};

/**
 * Copies a secret. TLS and gossip exist only in Node, where slicing a `Buffer` yields a `Buffer`.
 */
export const readSecret: Validator<PEM> = (name, value) => {
  if (typeof value === 'string') return value;
  if (isBytes(value)) return Uint8Array.prototype.slice.call(value) as Buffer;
  return throwInvalidSecret(name, 'a string or bytes', value);
};

const readPEMs: Validator<PEM | PEM[]> = (name, value) =>
  Array.isArray(value) ? listOf(readSecret)(name, value) : readSecret(name, value);

const isPredicate = (value: unknown): value is (certificate: unknown) => boolean =>
  typeof value === 'function';

/** Checks the names and types of TLS options, and copies them. */
export const readTLS = fieldsOf<TLSOptions>(
  {
    ca: readPEMs,
    cert: readSecret,
    key: readSecret,
    passphrase: (name, value) =>
      typeof value === 'string' ? value : throwInvalidSecret(name, 'a string', value),
    crl: readPEMs,
    readerCA: readPEMs,
    serverName: assertNonEmptyString,
    allowedNames: (name, value) =>
      isPredicate(value) ? value : listOf(assertNonEmptyString)(name, value),
    minVersion: oneOf('TLSv1.2', 'TLSv1.3'),
    handshakeTimeout: assertFiniteNumber,
    logger: readLogger,
  },
  ['ca', 'cert', 'key'],
);
