import { X509Certificate } from 'node:crypto';
import type { Logger } from '../../internal/log/logger.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';

const DAY_MS = 86_400_000;
/** The longest time between the first warning and the expiry. */
const MAX_WARNING_PERIOD_MS = 14 * DAY_MS;
/** How far the CA's clock may be ahead of the local clock. */
export const MAX_CLOCK_SKEW_MS = 300_000;
const PEM_CERTIFICATE = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]+-----/g;

/**
 * OpenSSL's trust settings for server and client authentication, in DER. It is what
 * `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends to a certificate.
 */
const TRUST_SETTINGS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/** When a certificate or a certificate revocation list (CRL) expires. */
export interface Expiry {
  readonly kind: 'certificate' | 'CRL';
  /** Identifies the certificate or CRL in a log line. */
  readonly description: string;
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number;
  /** When to start warning, in milliseconds since the Unix epoch: see {@link warningTimeMs}. */
  readonly warningMs: number;
}

/** This member's certificate chain, which peers verify. */
export interface Chain {
  /** The leaf certificate. */
  readonly own: X509Certificate;
  /** Whichever of the leaf, intermediate and CA certificates expires first. */
  readonly firstToExpire: X509Certificate;
  /** When each of the leaf, intermediate and CA certificates expires. */
  readonly expiries: readonly Expiry[];
  /** True if one of the member's configured CAs signed the chain. */
  readonly isTrusted: boolean;
}

/** Returns a certificate's expiry time in milliseconds since the Unix epoch. */
function expiryMs(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/** Formats a certificate's subject, issuer and validity period on one line. */
export function describeCertificate(certificate: X509Certificate): string {
  const { subject, subjectAltName, issuer, validFrom, validTo } = certificate;
  const owner = [subject, subjectAltName].filter(Boolean).join(', ');
  const text = `${owner}, signed by ${issuer}, valid from ${validFrom} to ${validTo}`;
  return text.replaceAll('\n', ', ');
}

/**
 * Returns when to start warning about a certificate or CRL: 14 days or a tenth of its lifetime
 * before it expires, whichever is less. A fixed period would cover a short lifetime entirely.
 */
export function warningTimeMs(startMs: number, endMs: number): number {
  return endMs - Math.min(MAX_WARNING_PERIOD_MS, Math.max(endMs - startMs, 0) / 10);
}

/** Returns when a certificate expires. */
function certificateExpiry(certificate: X509Certificate): Expiry {
  const description = describeCertificate(certificate);
  const timeMs = expiryMs(certificate);
  const warningMs = warningTimeMs(Date.parse(certificate.validFrom), timeMs);
  return { kind: 'certificate', description, timeMs, warningMs };
}

/** True if `certificate` is a root, or if its issuer is among `cas`. */
export function hasIssuerIn(
  certificate: X509Certificate,
  cas: readonly X509Certificate[],
): boolean {
  return [certificate, ...cas].some(
    (ca) => certificate.issuer === ca.subject && certificate.verify(ca.publicKey),
  );
}

/**
 * Splits a CA bundle, and marks each intermediate CA whose issuer is not in it as a trust anchor.
 * OpenSSL otherwise insists on the root, which also trusts the intermediate's siblings. Node's
 * `allowPartialTrustChain` is not an alternative: `tls.Server` ignores it.
 *
 * OpenSSL does not check the validity period of a marked CA, so an expired CA is not marked.
 */
export function trustAnchors(pem: string): string[] {
  const cas = parseCertificates(pem);
  return (pem.match(PEM_CERTIFICATE) ?? []).map((text) => {
    const certificate = new X509Certificate(text);
    if (expiryMs(certificate) <= Date.now()) return certificate.toString();
    const hasTrustSettings = text.startsWith('-----BEGIN TRUSTED');
    if (hasTrustSettings || !certificate.ca || hasIssuerIn(certificate, cas)) return text;
    const base64 = Buffer.concat([certificate.raw, TRUST_SETTINGS]).toString('base64');
    const lines = base64.replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`;
  });
}

/** Parses all certificates in a PEM string. Throws if one is malformed. */
export function parseCertificates(pem: string): X509Certificate[] {
  return (pem.match(PEM_CERTIFICATE) ?? []).map((text) => new X509Certificate(text));
}

/** True if `pem` contains a truncated certificate, which `parseCertificates` would skip. */
export function hasIncompleteCertificate(pem: string): boolean {
  return /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/.test(pem.replace(PEM_CERTIFICATE, ''));
}

/** The CAs for cluster members and for read-only clients. */
export interface TrustedCAs {
  readonly members: readonly X509Certificate[];
  readonly readers: readonly X509Certificate[];
}

/** Returns when the next CA expires, in milliseconds since the Unix epoch, or infinity. */
export function nextCAExpiryMs({ members, readers }: TrustedCAs): number {
  const nowMs = Date.now();
  return Math.min(...[...members, ...readers].map(expiryMs).filter((timeMs) => timeMs > nowMs));
}

/** True if one of `signers` has signed one of `certificates`. */
export function isSignedBy(
  certificates: readonly X509Certificate[],
  signers: readonly X509Certificate[],
): boolean {
  return signers.some(({ publicKey }) => certificates.some((one) => one.verify(publicKey)));
}

/**
 * True if a peer's certificate chains to a member CA. Verifies each signature, because Node links
 * the chain by name only and a read-only client can append arbitrary certificates.
 */
export function isMemberChain(chain: readonly X509Certificate[], known: TrustedCAs): boolean {
  if (isSignedBy(chain, known.readers)) return false;
  for (const [index, certificate] of chain.entries()) {
    if (isSignedBy([certificate], known.members)) return true;
    const issuer = chain[index + 1];
    if (issuer === undefined || !issuer.ca || !certificate.verify(issuer.publicKey)) return false;
  }
  return false;
}

/** Returns the signer that expires last, because a CA renewed with the same key may appear twice. */
function findSigner(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate | undefined {
  return candidates
    .toSorted((a, b) => expiryMs(b) - expiryMs(a))
    .find(({ publicKey }) => certificate.verify(publicKey));
}

/** Returns the presented signer that OpenSSL uses: the first that has not expired, if any. */
function findPresentedSigner(
  certificate: X509Certificate,
  presented: readonly X509Certificate[],
): X509Certificate | undefined {
  const signers = presented.filter(({ publicKey }) => certificate.verify(publicKey));
  // OpenSSL reads the system's time, even if the node has another clock.
  return (
    signers.find((signer) => expiryMs(signer) > Date.now()) ?? findSigner(certificate, signers)
  );
}

/**
 * Parses a PEM certificate chain and its CAs. Throws if a certificate is malformed.
 *
 * Only the certificates that a handshake verifies count. Like OpenSSL, this prefers a configured CA
 * to a presented one, and ignores the presented ones once it has reached a configured CA.
 *
 * A cross-signed certificate left over from a CA rotation therefore causes no expiry warning, even
 * if a peer with different CAs needs it.
 */
export function parseChain(cert: string, caPEM: string): Chain {
  const own = new X509Certificate(cert);
  const presented = parseCertificates(cert);
  const cas = parseCertificates(caPEM);
  const path = new Map<string, X509Certificate>();
  let isTrusted = false;
  let next: X509Certificate | undefined = own;
  while (next !== undefined && !path.has(next.fingerprint256)) {
    path.set(next.fingerprint256, next);
    const ca = findSigner(next, cas);
    if (ca !== undefined) isTrusted = true;
    next = isTrusted ? ca : findPresentedSigner(next, presented);
  }
  const all = [...path.values()].sort((a, b) => expiryMs(a) - expiryMs(b));
  const [firstToExpire = own] = all;
  return { own, firstToExpire, expiries: all.map(certificateExpiry), isTrusted };
}

/** Returns why a member with the same CAs would reject this chain, or `null` if it is valid. */
export function chainRejectionReason(
  { own, firstToExpire, isTrusted }: Chain,
  nowMs: number,
): string | null {
  const problem = (expected: string, got: X509Certificate) =>
    `expected a certificate that ${expected}, got ${describeCertificate(got)}`;
  if (expiryMs(firstToExpire) <= nowMs) return problem('has not expired', firstToExpire);
  if (Date.parse(own.validFrom) > nowMs + MAX_CLOCK_SKEW_MS)
    return problem('is already valid', own);
  return isTrusted ? null : problem('is signed by a configured CA', own);
}

/**
 * Logs a daily warning from a certificate's or CRL's warning time, and a daily error once it has
 * expired. Open connections survive expiry, so it would otherwise go unnoticed until one breaks.
 *
 * @returns a handle that stops the logging when canceled
 */
export function watchExpiry(
  { kind, description, timeMs, warningMs }: Expiry,
  logger: Logger,
  clock: Clock,
): TimerHandle {
  const fields = { [kind.toLowerCase()]: description };
  let timer: TimerHandle;
  const checkExpiry = (): void => {
    const nowMs = clock.wallTime().getTime();
    const untilChangeMs = [warningMs - nowMs, timeMs - nowMs].find((ms) => ms > 0) ?? DAY_MS;
    timer = clock.setTimer(Math.min(untilChangeMs, DAY_MS), checkExpiry);
    if (nowMs >= timeMs)
      logger.error(fields, `${kind} has expired: new connections will fail until it is renewed`);
    else if (nowMs >= warningMs) logger.warn(fields, `${kind} expires soon`);
  };
  checkExpiry();
  return { cancel: () => timer.cancel() };
}
