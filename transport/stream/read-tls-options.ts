// Imports nothing from Node.js at run time, because replicas also check their options in a browser.
import type tls from 'node:tls';
import { checkMethods, throwInvalidSecret } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { isBytes } from '../../internal/type-guards.ts';
import {
  assertFiniteNumber,
  fieldsOf,
  listOf,
  oneOf,
  readTrimmed,
  type Validator,
} from '../../internal/validators.ts';

/** PEM text, as a string or as the bytes of a file. */
export type PEM = string | Buffer;

/** This member's certificate and key, and the certificate authorities (CAs) that it trusts. */
export interface TLSCredentials {
  /**
   * The CAs that issue member certificates. The system trust store is not used. To trust an
   * intermediate CA but not its siblings, pass it without its root.
   */
  readonly ca: PEM | PEM[];
  /** This member's certificate, followed by any intermediate certificates. */
  readonly cert: PEM;
  /** The private key of the certificate. */
  readonly key: PEM;
  /** The passphrase of the private key, if it is encrypted. */
  readonly passphrase?: string;
  /**
   * Certificate revocation lists (CRLs), one for each CA, concatenated or as an array. Of several
   * editions of a CA's CRL, the newest applies. A peer is rejected if its CA's CRL is missing or
   * has expired. Once set, this option is required in every renewal; pass `[]` to disable
   * revocation checking.
   */
  readonly crl?: PEM | PEM[];
}

/**
 * Options for a {@link TLSStreamLayer}, `newTLSTransport` or a replica's `tls`. An unknown option,
 * such as `servername`, is an error.
 *
 * At startup and on renewal, a member checks that its peers would accept its certificate. It fails
 * with `ERR_INVALID_CONFIG` if:
 *
 * - `key` does not belong to the first certificate in `cert`, or `ca` is truncated;
 * - the certificate, its CA or the CA's CRL has expired;
 * - the certificate is revoked, is not signed by `ca`, or does not match `serverName`;
 * - TLS 1.3 does not support the type of its key;
 * - the certificate or one of its CAs becomes valid more than 5 minutes from now (within that time,
 *   it is accepted, but members cannot connect until it is valid);
 * - the certificate or one of its CAs does not allow both server and client authentication, or the
 *   certificate's key usage excludes digital signatures;
 * - `serverName` is not set, and the certificate matches no host, such as a SPIFFE certificate
 *   whose only name is a URI;
 * - `allowedNames` returns a promise;
 * - the certificate chain is too large for the handshake limit of 10 KiB; or
 * - `crl` is set, but lacks a CRL from a CA in the certificate's chain.
 */
export interface TLSOptions extends TLSCredentials {
  /**
   * A name that every member's certificate must contain, such as `server.raft.internal`. It is
   * checked on both incoming and outgoing connections. If unset, clients verify the host they
   * dialed, and servers accept any certificate issued by `ca`.
   */
  readonly serverName?: string;
  /**
   * Restricts which certificates are accepted on incoming and outgoing connections. Pass a list of
   * names, of which a certificate must match at least one, or a synchronous predicate. The peer is
   * rejected if the predicate throws or returns anything but `true`, including a promise. Default:
   * any certificate that satisfies `serverName` and `ca`.
   */
  readonly allowedNames?: readonly string[] | ((certificate: tls.PeerCertificate) => boolean);
  /**
   * The CAs for read-only clients, such as monitoring, which may only query status. They must be
   * independent of `ca`: neither may have signed the other. `serverName` and `allowedNames` do not
   * apply to these clients. If `crl` is set, it must also include a CRL from these CAs.
   */
  readonly readerCA?: PEM | PEM[];
  /** The oldest TLS version to accept. Default `TLSv1.3`. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
  /**
   * The handshake timeout in milliseconds, including any wait imposed by the handshake limits.
   * Above 0 and at most 1 day, or 2^31 - 1 for no limit. Default: 10,000.
   */
  readonly handshakeTimeout?: number;
  /** Logs rejected peers. Default: the node's logger. */
  readonly logger?: Logger;
}

/** Checks that a value has the methods of a logger. */
export const readLogger: Validator<Logger> = (name, value) => {
  checkMethods(name, value, ['trace', 'debug', 'info', 'warn', 'error']);
  return value as Logger;
};

/**
 * Validates and copies a secret. `Uint8Array`'s `slice` returns a `Buffer` when called on one, so
 * this module does not need the `Buffer` global, which browsers lack.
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
    serverName: readTrimmed,
    allowedNames: (name, value) => (isPredicate(value) ? value : listOf(readTrimmed)(name, value)),
    minVersion: oneOf('TLSv1.2', 'TLSv1.3'),
    handshakeTimeout: assertFiniteNumber,
    logger: readLogger,
  },
  ['ca', 'cert', 'key'],
);
