import { X509Certificate } from 'node:crypto';
import type { Logger } from '../../internal/log/logger.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';

const DAY_MS = 86_400_000;
/** How long before its end a certificate is in the log. */
const WARNING_MS = 14 * DAY_MS;
/** By how much the clock of an authority may be ahead of this one. */
const SKEW_MS = 300_000;
const ONE_CERTIFICATE = /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]+-----/g;

/** The certificates that others check when this member connects. */
export interface Chain {
  /** The member's own. */
  readonly own: X509Certificate;
  /** Of its own, the intermediate ones and its authority, the one that ends first. */
  readonly firstToEnd: X509Certificate;
  /** False if none of the member's own authorities has signed it. */
  readonly isTrusted: boolean;
}

/** When a certificate ends, in milliseconds since 1970. */
export function endMs(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/** Whose a certificate is, and its dates, in one line. */
export function describeCertificate(certificate: X509Certificate): string {
  const { subject, subjectAltName, issuer, validFrom, validTo } = certificate;
  const owner = [subject, subjectAltName].filter(Boolean).join(', ');
  const text = `${owner}, signed by ${issuer}, valid from ${validFrom} to ${validTo}`;
  return text.replaceAll('\n', ', ');
}

/** The certificates of a PEM text. Throws if one is damaged. */
export function readCertificates(pem: string): X509Certificate[] {
  return (pem.match(ONE_CERTIFICATE) ?? []).map((text) => new X509Certificate(text));
}

/** Who signs the certificates of members, and who those of readers. */
export interface Authorities {
  readonly members: readonly X509Certificate[];
  readonly readers: readonly X509Certificate[];
}

/** True if one of `signers` has signed one of `certificates`. */
export function isSignedBy(
  certificates: readonly X509Certificate[],
  signers: readonly X509Certificate[],
): boolean {
  return signers.some(({ publicKey }) => certificates.some((one) => one.verify(publicKey)));
}

/**
 * True if signatures lead from a peer's certificate to an authority of the members. Node orders a
 * peer's chain by names only, and a reader can add to it whatever it likes.
 */
export function isMemberChain(chain: readonly X509Certificate[], known: Authorities): boolean {
  if (isSignedBy(chain, known.readers)) return false;
  for (const [place, certificate] of chain.entries()) {
    if (isSignedBy([certificate], known.members)) return true;
    const issuer = chain[place + 1];
    if (issuer === undefined || !issuer.ca || !certificate.verify(issuer.publicKey)) return false;
  }
  return false;
}

/** Reads PEM texts. Throws if a certificate in them is damaged. */
export function readChain(cert: string, authorities: string): Chain {
  const own = new X509Certificate(cert);
  const shown = readCertificates(cert);
  // An authority that was renewed with the same key may be there twice: the later one counts.
  const signer = readCertificates(authorities)
    .filter(({ publicKey }) => shown.some((certificate) => certificate.verify(publicKey)))
    .sort((a, b) => endMs(b) - endMs(a))
    .slice(0, 1);
  const [firstToEnd = own] = [...shown, ...signer].sort((a, b) => endMs(a) - endMs(b));
  return { own, firstToEnd, isTrusted: signer.length > 0 };
}

/** Why members with the same options would refuse this chain; `null` if they would not. */
export function validateChain({ own, firstToEnd, isTrusted }: Chain, nowMs: number): string | null {
  const problem = (expected: string, got: X509Certificate) =>
    `expected a certificate that ${expected}, got that of ${describeCertificate(got)}`;
  if (endMs(firstToEnd) <= nowMs) return problem('has not expired', firstToEnd);
  if (Date.parse(own.validFrom) > nowMs + SKEW_MS) return problem('is valid already', own);
  return isTrusted ? null : problem('an authority in ca has signed', own);
}

/**
 * Logs the end of a certificate once a day: as a warning before, and as an error after it. Open
 * connections outlast the end, so nothing else shows it until one of them breaks.
 *
 * @returns cancel it to stop
 */
export function watchCertificate(
  certificate: X509Certificate,
  logger: Logger,
  clock: Clock,
): TimerHandle {
  const fields = { certificate: describeCertificate(certificate) };
  let timer: TimerHandle;
  const look = (): void => {
    const leftMs = endMs(certificate) - clock.wallTime().getTime();
    const untilChangeMs = [leftMs - WARNING_MS, leftMs].find((ms) => ms > 0) ?? DAY_MS;
    timer = clock.setTimer(Math.min(untilChangeMs, DAY_MS), look);
    if (leftMs <= 0) logger.error(fields, 'certificate has expired: new connections are refused');
    else if (leftMs <= WARNING_MS) logger.warn(fields, 'certificate expires soon');
  };
  look();
  return { cancel: () => timer.cancel() };
}
