import tls from 'node:tls';
import { invalidConfig } from '../../internal/checks.ts';
import { type Expiry, warningTimeMs } from './certificates.ts';
import { type DERValue, malformed, parseDER } from './der.ts';
import { formatHint, pemText } from './pem-text.ts';
import type { PEM } from './read-tls-options.ts';

const CRL_HEADER = '-----BEGIN X509 CRL-----';
const INTEGER_TAG = 0x02;
const UTC_TIME_TAG = 0x17;
const GENERALIZED_TIME_TAG = 0x18;
const EXTENSIONS_TAG = 0xa0;
/** Authority key identifier, issuing distribution point and delta CRL indicator (RFC 5280 §5.2). */
const SCOPE_EXTENSION_IDS = new Set(['551d23', '551d1c', '551d1b']);

/** A certificate revocation list (CRL). Node has no API to read one. */
interface RevocationList {
  readonly pem: string;
  /** Identifies the list by its issuer and scope extensions, which stay the same when reissued. */
  readonly scope: string;
  readonly issuedMs: number;
  readonly expiry: Expiry;
}

/** Returns milliseconds since the Unix epoch, or `null` if the value is not a time. */
function parseTime(value: DERValue | undefined): number | null {
  if (value?.tag !== UTC_TIME_TAG && value?.tag !== GENERALIZED_TIME_TAG) return null;
  const text = value.content.toString('latin1');
  const century = text < '50' ? '20' : '19';
  const digits = value.tag === UTC_TIME_TAG ? century + text : text;
  const timeMs = Date.parse(digits.replace(/^(.{4})(..)(..)(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z'));
  if (Number.isNaN(timeMs)) throw malformed();
  return timeMs;
}

/** Parses one CRL, as laid out in RFC 5280 §5.1. */
function parseRevocationList(pem: string): RevocationList {
  // OpenSSL decides whether the CRL is well formed.
  tls.createSecureContext({ ca: [], crl: pem });
  const content = Buffer.from(pem.slice(CRL_HEADER.length, pem.indexOf('-----END')), 'base64');
  const [signed] = parseDER({ content }).flatMap(parseDER);
  const fields = signed === undefined ? [] : parseDER(signed);
  const [, issuer, thisUpdate, nextUpdate] = fields.filter(({ tag }) => tag !== INTEGER_TAG);
  const issuedMs = parseTime(thisUpdate);
  if (issuer === undefined || issuedMs === null) throw malformed();
  const scopeExtensions = fields
    .filter(({ tag }) => tag === EXTENSIONS_TAG)
    .flatMap(parseDER)
    .flatMap(parseDER)
    .filter((one) => SCOPE_EXTENSION_IDS.has(parseDER(one)[0]?.content.toString('hex') ?? ''));
  const scope = [issuer, ...scopeExtensions].map((one) => one.content.toString('hex')).join();
  const names = parseDER(issuer)
    .flatMap(parseDER)
    .map((attribute) => parseDER(attribute)[1]?.content.toString());
  const timeMs = parseTime(nextUpdate) ?? Number.POSITIVE_INFINITY;
  const until = Number.isFinite(timeMs) ? `, valid until ${new Date(timeMs).toISOString()}` : '';
  const description = `signed by ${names.join(', ')}${until}`;
  const warningMs = warningTimeMs(issuedMs, timeMs);
  return { pem, scope, issuedMs, expiry: { kind: 'CRL', description, timeMs, warningMs } };
}

function parseBundle(bundle: PEM): RevocationList[] {
  try {
    const [, ...bodies] = pemText(bundle).split(CRL_HEADER);
    if (bodies.length === 0) throw new Error('no CRL found');
    return bodies.map((body) => parseRevocationList(CRL_HEADER + body));
  } catch (cause) {
    const text = `crl must be complete CRLs in PEM format${formatHint(bundle)}`;
    throw invalidConfig(text, { cause });
  }
}

/**
 * Parses every CRL in the bundles, and returns the newest edition of each. Given an older edition
 * too, OpenSSL would fall back to it when the newest expires, and accept revoked certificates.
 */
export function parseRevocationLists(bundles: readonly PEM[]): RevocationList[] {
  const oldestFirst = bundles
    .flatMap(parseBundle)
    // If two editions were issued in the same second, prefer the longer one: it revokes more.
    .sort((a, b) => a.issuedMs - b.issuedMs || a.pem.trim().length - b.pem.trim().length);
  return [...new Map(oldestFirst.map((list) => [list.scope, list])).values()];
}
