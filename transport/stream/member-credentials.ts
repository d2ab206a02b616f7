import type { X509Certificate } from 'node:crypto';
import tls from 'node:tls';
import { catchRejection } from '../../internal/callbacks.ts';
import { invalidConfig } from '../../internal/checks.ts';
import { hasMethod } from '../../internal/type-guards.ts';
import {
  type Chain,
  chainRejectionReason,
  describeCertificate,
  hasIssuerIn,
  isSignedBy,
  MAX_CLOCK_SKEW_MS,
  parseCertificates,
  type TrustedCAs,
} from './certificates.ts';
import { parseDER } from './der.ts';
import { MAX_HANDSHAKE_BYTES } from './handshake-gate.ts';
import { checkNames } from './peer-certificate.ts';
import { runTrialHandshake } from './trial-handshake.ts';

/** Room for what a real client adds to the handshake, mainly the server name. */
const HANDSHAKE_MARGIN_BYTES = 256;
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const EXTENSIONS_TAG = 0xa3;
const KEY_USAGE_ID = Buffer.from('551d0f', 'hex');
/** The key usages `digitalSignature` and `keyAgreement`. OpenSSL requires one of a TLS client. */
const AUTHENTICATION_BITS = 0x88;

/** The checks that members apply to the names in each other's certificates. */
interface NameChecks {
  readonly serverName: string | undefined;
  readonly allowedNames:
    | readonly string[]
    | ((certificate: tls.PeerCertificate) => boolean)
    | undefined;
}

interface MemberCredentials extends NameChecks {
  readonly chain: Chain;
  readonly context: tls.SecureContextOptions;
  readonly serverContext: tls.SecureContextOptions;
  readonly trustedCAs: TrustedCAs;
}

function remedyFor(code: string, { trustedCAs: { members } }: MemberCredentials): string {
  if (code === 'HANDSHAKE_FAILURE') return 'use a key that TLS 1.3 supports, such as RSA or P-256';
  if (code === 'CERT_REVOKED') return 'issue a new certificate';
  if (code === 'INVALID_PURPOSE' || code === 'CERT_REJECTED') {
    return (
      'the certificate and its CAs must allow both server and client authentication, ' +
      'and its key usage must include digital signatures'
    );
  }
  if (code === 'CRL_HAS_EXPIRED') return 'pass a current CRL';
  if (code === 'CRL_NOT_YET_VALID') return "check this machine's clock and the CA's";
  const hasIntermediateAnchor = members.some((ca) => !hasIssuerIn(ca, members));
  if (code.includes('CRL')) {
    return hasIntermediateAnchor
      ? 'with crl, add the root CA to ca, and pass the CRLs of only the root and your ' +
          'intermediate CA; its siblings are then rejected because they have no CRL'
      : 'pass a CRL from every CA in the chain';
  }
  return hasIntermediateAnchor && code === 'UNABLE_TO_GET_ISSUER_CERT'
    ? `Node.js ${process.version} did not accept the intermediate CA as a trust anchor; ` +
        'upgrade Node.js, or give the cluster its own root CA'
    : 'check that cert includes its intermediate certificates, and that ca issued them';
}

function matches(name: string, certificate: X509Certificate): boolean {
  return tls.checkServerIdentity(name, certificate.toLegacyObject()) === undefined;
}

function certificateMismatch(expected: string, got: X509Certificate): Error {
  return invalidConfig(`expected a certificate for ${expected}, got ${describeCertificate(got)}`);
}

/** True if there is any host for which a client would accept the certificate. */
function hasHostName(certificate: X509Certificate): boolean {
  const { subject, subjectaltname = '' } = certificate.toLegacyObject();
  const altNames = subjectaltname.split(', ').map((name) => name.replace(/^[^:]*:/, ''));
  const names = [altNames, subject?.CN ?? []].flat();
  return names.some((name) => matches(name.replace('*', 'x'), certificate));
}

/** Without the extended key usage extension, a certificate is valid for any purpose. */
function allowsBothRoles({ keyUsage = [SERVER_AUTH, CLIENT_AUTH] }: X509Certificate): boolean {
  return keyUsage.includes(SERVER_AUTH) && keyUsage.includes(CLIENT_AUTH);
}

/** True unless the key usage extension forbids both signatures and key agreement. */
function canAuthenticate({ raw }: X509Certificate): boolean {
  const [signedPart] = parseDER({ content: raw }).flatMap(parseDER);
  const fields = signedPart === undefined ? [] : parseDER(signedPart);
  const lists = fields.filter(({ tag }) => tag === EXTENSIONS_TAG).flatMap(parseDER);
  const extensions = lists.flatMap(parseDER).map(parseDER);
  const keyUsage = extensions.find(([id]) => id?.content.equals(KEY_USAGE_ID));
  const [bitString] = keyUsage?.slice(-1).flatMap(parseDER) ?? [];
  // The first byte of a bit string counts its unused bits.
  return bitString === undefined || ((bitString.content[1] ?? 0) & AUTHENTICATION_BITS) !== 0;
}

/**
 * Checks a chain that is not valid yet. Throws if it starts later than a difference in clocks can
 * explain, or if it has a wrong usage, which OpenSSL hides because it reports only its last error.
 */
function checkValidSoon({ chain, context, trustedCAs }: MemberCredentials): void {
  const presented = parseCertificates(String(context.cert));
  const signers = trustedCAs.members.filter((ca) => isSignedBy(presented, [ca]));
  const early = [...presented, ...signers].find(
    ({ validFrom }) => Date.parse(validFrom) > Date.now() + MAX_CLOCK_SKEW_MS,
  );
  if (early !== undefined) {
    const got = describeCertificate(early);
    throw invalidConfig(`expected a certificate that is already valid, got ${got}`);
  }
  // The trust settings of a configured CA can override its usages.
  const intermediates = presented
    .slice(1)
    .filter(({ raw }) => !trustedCAs.members.some((ca) => ca.raw.equals(raw)));
  const unsuitable = canAuthenticate(chain.own)
    ? [chain.own, ...intermediates].find((one) => !allowsBothRoles(one))
    : chain.own;
  if (unsuitable !== undefined) {
    throw certificateMismatch('both server and client authentication', unsuitable);
  }
}

/** Throws unless two members with these credentials could connect to each other. */
export function checkMemberCredentials(credentials: MemberCredentials): void {
  const { chain, context, serverContext, serverName } = credentials;
  try {
    checkNames(chain.own);
  } catch (cause) {
    throw invalidConfig('cert has a subject or issuer that is not text: issue a new one', {
      cause,
    });
  }
  const { errorCodes, clientBytes } = runTrialHandshake(context, serverContext);
  for (const code of errorCodes) {
    const reason = chainRejectionReason(chain, Date.now());
    if (reason !== null) throw invalidConfig(reason);
    if (code === 'CERT_NOT_YET_VALID') checkValidSoon(credentials);
    else {
      const problem = `${code} (${describeCertificate(chain.own)})`;
      const remedy = remedyFor(code, credentials);
      throw invalidConfig(`members would reject this certificate with ${problem}: ${remedy}`);
    }
  }
  const handshakeBytes = clientBytes + HANDSHAKE_MARGIN_BYTES;
  if (handshakeBytes > MAX_HANDSHAKE_BYTES) {
    throw invalidConfig(
      `members accept a TLS handshake of at most ${MAX_HANDSHAKE_BYTES} bytes, but this ` +
        `certificate chain needs about ${handshakeBytes}: use a shorter certificate chain`,
    );
  }
  if (serverName !== undefined && !matches(serverName, chain.own)) {
    throw certificateMismatch(serverName, chain.own);
  }
  if (serverName === undefined && !hasHostName(chain.own)) {
    throw invalidConfig(
      'members verify the host that they dial, but this certificate matches no host ' +
        `(${describeCertificate(chain.own)}): issue one with a DNS name or an IP address ` +
        'as a subject alternative name',
    );
  }
  if (hasMethod(askAllowedNames(chain.own, credentials), 'then')) {
    throw invalidConfig('allowedNames must return true or false, got a promise');
  }
}

/** Throws if members that dial `host` would reject the certificate's names. */
export function checkDialedHost(own: X509Certificate, checks: NameChecks, host: string): void {
  if (checks.serverName !== undefined || matches(host, own)) return;
  throw invalidConfig(
    `expected a certificate for ${host}, which the other members dial, got ` +
      `${describeCertificate(own)}: add that host to it, or set serverName to a name that all ` +
      'member certificates share',
  );
}

/** Returns what `allowedNames` says about a certificate. Only `true` allows it. */
function askAllowedNames(certificate: X509Certificate, { allowedNames = [] }: NameChecks): unknown {
  if (typeof allowedNames !== 'function') {
    return allowedNames.some((name) => matches(name, certificate));
  }
  try {
    const result: unknown = allowedNames(certificate.toLegacyObject());
    catchRejection(result);
    return result;
  } catch {
    return false;
  }
}

/**
 * Throws if a renewed certificate fails a name check that the old one passes. A certificate need
 * not pass these checks in general: `allowedNames` may list only the other members, and they may
 * dial a host other than the advertised one.
 */
export function checkRenewedNames(
  old: X509Certificate,
  renewed: X509Certificate,
  checks: NameChecks,
  host: string,
): void {
  if (renewed.raw.equals(old.raw)) return;
  if (askAllowedNames(old, checks) === true && askAllowedNames(renewed, checks) !== true) {
    throw certificateMismatch('one of allowedNames', renewed);
  }
  if (matches(host, old)) checkDialedHost(renewed, checks, host);
}
