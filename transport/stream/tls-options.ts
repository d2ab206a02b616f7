import { constants, createPrivateKey } from 'node:crypto';
import tls from 'node:tls';
import { invalidConfig } from '../../internal/checks.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { checkDuration } from '../../internal/time/check-duration.ts';
import { asError } from '../../raft/errors.ts';
import {
  type Chain,
  type Expiry,
  hasIncompleteCertificate,
  isSignedBy,
  nextCAExpiryMs,
  parseCertificates,
  parseChain,
  type TrustedCAs,
  trustAnchors,
} from './certificates.ts';
import { checkMemberCredentials, checkRenewedNames } from './member-credentials.ts';
import { findFormatMistake, formatHint, pemText } from './pem-text.ts';
import { type PEM, readTLS, type TLSCredentials, type TLSOptions } from './read-tls-options.ts';
import { parseRevocationLists } from './revocation-lists.ts';
import { simplifyTLSError } from './socket-connection.ts';

/** Default TLS handshake timeout. */
const DEFAULT_HANDSHAKE_TIMEOUT_MS = 10_000;

type MinVersion = 'TLSv1.2' | 'TLSv1.3';

/** A member accepts and opens connections. A client, such as the CLI, only opens them. */
export type TLSRole = 'member' | 'client';

/** Requires a valid CA. Otherwise Node would trust any certificate from a system CA. */
function assertCAs(name: string, ca: PEM | PEM[]): void {
  const trustedCAs = Array.isArray(ca) ? ca : [ca];
  if (trustedCAs.length === 0)
    throw invalidConfig(`${name} must contain at least one CA, got an empty list`);
  for (const caCert of trustedCAs) {
    try {
      if (parseCertificates(pemText(caCert)).length === 0) throw new Error('no certificate found');
    } catch (error) {
      const text = `${name} must be a certificate in PEM format${formatHint(caCert)}`;
      throw invalidConfig(text, { cause: error });
    }
    if (hasIncompleteCertificate(pemText(caCert))) {
      throw invalidConfig(`${name} contains an incomplete certificate: check for a truncated file`);
    }
  }
}

function bundleText(pems: PEM | PEM[]): string {
  return [pems].flat().map(pemText).join('\n');
}

function isParsed(parse: () => unknown): boolean {
  try {
    parse();
    return true;
  } catch {
    return false;
  }
}

/** Looks for a common mistake in `cert` or `key`, because OpenSSL's errors do not explain them. */
function findPEMMistake({ cert, key }: TLSCredentials, passphrase = ''): string | null {
  const hasCertificate = (pem: PEM) => pemText(pem).includes('CERTIFICATE-----');
  const hasKey = (pem: PEM) => pemText(pem).includes('PRIVATE KEY-----');
  if (!hasCertificate(cert)) {
    return hasKey(cert) && hasCertificate(key)
      ? 'cert and key are swapped'
      : `cert contains no PEM certificate${formatHint(cert)}`;
  }
  if (!hasKey(key)) return `key contains no PEM private key${formatHint(key)}`;
  if (!isParsed(() => parseChain(pemText(cert), ''))) return `cert is malformed${formatHint(cert)}`;
  if (isParsed(() => createPrivateKey({ key, passphrase }))) return null;
  const isLocked = pemText(key).includes('ENCRYPTED') && findFormatMistake(key) === null;
  return isLocked
    ? 'key is encrypted, and passphrase is missing or incorrect'
    : `key is malformed${formatHint(key)}`;
}

/** A passphrase from a file ends in a line break, which `openssl -passout file:` leaves out. */
function passphraseOf({ key, passphrase }: TLSCredentials): string | undefined {
  if (!passphrase?.endsWith('\n')) return passphrase;
  const isExact = isParsed(() => createPrivateKey({ key, passphrase }));
  return isExact ? passphrase : passphrase.replace(/\r?\n$/, '');
}

/** Builds the TLS context for both directions. Throws if the credentials are invalid. */
function buildContext(
  credentials: TLSCredentials,
  minVersion: MinVersion,
): Pick<CheckedOptions, 'context' | 'chain' | 'expiries'> {
  const { ca, cert, key, crl } = credentials;
  const passphrase = passphraseOf(credentials);
  assertCAs('ca', ca);
  const lists = parseRevocationLists([crl ?? []].flat());
  const options = {
    ca: trustAnchors(bundleText(ca)),
    cert: pemText(cert),
    key,
    ...(passphrase === undefined ? {} : { passphrase }),
    // Node reads only the first CRL in each string.
    crl: lists.map(({ pem }) => pem),
    minVersion,
    // No session resumption: every connection must present its certificate again.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
  try {
    const chain = parseChain(pemText(cert), bundleText(ca));
    const privateKey = createPrivateKey(passphrase === undefined ? key : { key, passphrase });
    // OpenSSL checks that the key matches the certificate only if both use the same algorithm.
    if (!chain.own.checkPrivateKey(privateKey)) {
      throw new Error('key does not belong to the first certificate in cert');
    }
    tls.createSecureContext(options);
    const expiries = [...chain.expiries, ...lists.map(({ expiry }) => expiry)];
    return { context: options, chain, expiries };
  } catch (error) {
    const cause = simplifyTLSError(asError(error));
    const reason = findPEMMistake(credentials, passphrase) ?? cause.message;
    throw invalidConfig(`cert and key must be a matching PEM pair: ${reason}`, { cause });
  }
}

/** Parses the CAs. Throws if a Go server would mistake a read-only client for a member. */
function parseCAs({ ca, cert, readerCA }: TLSOptions): TrustedCAs {
  if (readerCA !== undefined) assertCAs('readerCA', readerCA);
  const read = (pems: PEM | PEM[]) => [pems].flat().map(pemText).flatMap(parseCertificates);
  const members = read(ca);
  const readers = read(readerCA ?? []);
  if (isSignedBy(readers, members) || isSignedBy([...members, ...read(cert)], readers)) {
    throw invalidConfig('readerCA must be independent of ca: neither may sign the other');
  }
  return { members, readers };
}

/** Builds the context for incoming connections, which also trusts `readerCA`. */
export function buildServerContext({
  context,
  readerCA = [],
}: Pick<CheckedOptions, 'context' | 'readerCA'>): tls.SecureContextOptions {
  return { ...context, ca: [context.ca ?? [], readerCA].flat() };
}

/** Validated options with defaults. */
export interface CheckedOptions {
  readonly chain: Chain;
  /** When each certificate in the chain, its CA and each CRL expires. */
  readonly expiries: readonly Expiry[];
  readonly context: tls.SecureContextOptions;
  readonly trustedCAs: TrustedCAs;
  /** When to call {@link withoutExpiredAnchors}, in milliseconds since the Unix epoch. */
  readonly nextCAExpiryMs: number;
  readonly readerCA: TLSOptions['readerCA'];
  readonly minVersion: MinVersion;
  readonly handshakeTimeout: number;
  readonly serverName: string | undefined;
  readonly allowedNames: TLSOptions['allowedNames'];
  readonly logger: Logger | undefined;
}

/** Checks the names and types of the options, and copies them. */
function readOptions(options: unknown): TLSOptions {
  try {
    return readTLS('tls', options);
  } catch (error) {
    throw invalidConfig(asError(error).message);
  }
}

/** Loads TLS options. Throws if they are invalid, or if a member could not connect with them. */
export function resolveTLSOptions(given: TLSOptions, role: TLSRole = 'member'): CheckedOptions {
  const options = readOptions(given);
  const { minVersion = 'TLSv1.3', handshakeTimeout = DEFAULT_HANDSHAKE_TIMEOUT_MS } = options;
  if (handshakeTimeout <= 0) {
    throw invalidConfig(`handshakeTimeout must be more than 0, got ${handshakeTimeout}`);
  }
  checkDuration('handshakeTimeout', handshakeTimeout);
  const { context, chain, expiries } = buildContext(options, minVersion);
  const { serverName, allowedNames, logger } = options;
  if (Array.isArray(allowedNames) && allowedNames.length === 0) {
    throw invalidConfig('allowedNames must not be empty: every peer would be rejected');
  }
  const trustedCAs = parseCAs(options);
  const readerCA =
    options.readerCA === undefined ? undefined : trustAnchors(bundleText(options.readerCA));
  const trust = {
    trustedCAs,
    nextCAExpiryMs: nextCAExpiryMs(trustedCAs),
    readerCA,
    serverName,
    allowedNames,
  };
  if (role === 'member') {
    const serverContext = buildServerContext({ context, readerCA });
    checkMemberCredentials({ ...trust, context, serverContext, chain });
  }
  return { ...trust, context, chain, expiries, minVersion, handshakeTimeout, logger };
}

/** Returns the options without the trust anchors that have expired since they were loaded. */
export function withoutExpiredAnchors(options: CheckedOptions): CheckedOptions {
  const { context, readerCA, trustedCAs } = options;
  return {
    ...options,
    nextCAExpiryMs: nextCAExpiryMs(trustedCAs),
    context: { ...context, ca: trustAnchors(bundleText(context.ca ?? [])) },
    readerCA: readerCA === undefined ? undefined : trustAnchors(bundleText(readerCA)),
  };
}

/**
 * Merges new credentials into `old`. Throws if members would reject the new certificate.
 *
 * @param host the host that this member advertises
 */
export function updateTLSOptions(
  old: CheckedOptions,
  given: TLSOptions,
  host: string,
): CheckedOptions {
  const options = readOptions(given);
  // The old CRLs cannot be reused, because they may have expired or may not cover a new CA.
  if (!options.crl && [old.context.crl || []].flat().length > 0) {
    throw invalidConfig(
      'crl is required because revocation checking is enabled: pass the current CRLs, ' +
        'or crl: [] to disable it',
    );
  }
  const { serverName = old.serverName, allowedNames = old.allowedNames } = options;
  const { minVersion = old.minVersion, readerCA = old.readerCA } = options;
  const next = resolveTLSOptions({
    ...options,
    minVersion,
    ...(serverName !== undefined && { serverName }),
    ...(allowedNames !== undefined && { allowedNames }),
    ...(readerCA !== undefined && { readerCA }),
  });
  checkRenewedNames(old.chain.own, next.chain.own, next, host);
  return { ...next, handshakeTimeout: old.handshakeTimeout, logger: old.logger };
}
