import type { X509Certificate } from 'node:crypto';
import { Duplex } from 'node:stream';
import tls from 'node:tls';
import { catchRejection } from '../../internal/callbacks.ts';
import { invalidConfig } from '../../internal/checks.ts';
import {
  type Chain,
  chainRejectionReason,
  describeCertificate,
  hasIssuerIn,
  type TrustedCAs,
} from './certificates.ts';
import { MAX_HANDSHAKE_BYTES } from './handshake-gate.ts';

const RECORD_HEADER_BYTES = 5;
const RECORD_LENGTH_OFFSET = 3;
/** Room for what a real client adds to the handshake, mainly the server name. */
const HANDSHAKE_MARGIN_BYTES = 256;
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
/** The type of the TLS record with which a server aborts a handshake (RFC 8446, section 5.1). */
const ALERT_RECORD = 21;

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
  readonly trustedCAs: TrustedCAs;
}

interface TrialHandshake {
  /** `'OK'`, OpenSSL's error code, `'HANDSHAKE_FAILURE'`, or `null` if there is no result. */
  readonly code: string | null;
  /** Roughly how many bytes a client with these credentials sends before it is authenticated. */
  readonly clientBytes: number;
}

/**
 * Runs an in-memory handshake, so that OpenSSL verifies a member's certificate against the member's
 * own CAs and CRLs. Only the first round trip runs, because Node does the rest asynchronously.
 */
function verifyInHandshake(context: tls.SecureContextOptions): TrialHandshake {
  const secureContext = tls.createSecureContext(context);
  const sent: Buffer[] = [];
  const newWire = () =>
    new Duplex({
      read() {},
      write(chunk: Buffer, _encoding, done) {
        sent.push(chunk);
        done();
      },
    });
  const [serverWire, clientWire] = [newWire(), newWire()];
  let result: string | null = null;
  const server = new tls.TLSSocket(serverWire, { isServer: true, secureContext });
  const client = tls.connect({
    socket: clientWire,
    secureContext,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  client.once('secureConnect', () => {
    result = client.authorized ? 'OK' : String(client.authorizationError);
  });
  for (const socket of [server, client]) socket.on('error', () => {});
  const hello = Buffer.concat(sent.splice(0));
  serverWire.emit('data', hello);
  const reply = Buffer.concat(sent.splice(0));
  if (reply[0] === ALERT_RECORD) result = 'HANDSHAKE_FAILURE';
  else clientWire.emit('data', reply);
  for (const socket of [server, client]) socket.destroy();
  // Estimate the client's remaining bytes from the server's reply. Apart from its first record, the
  // ServerHello, it holds what a client would send: the chain, a signature and a Finished message.
  const skippedBytes =
    reply.length === 0 ? 0 : RECORD_HEADER_BYTES + reply.readUInt16BE(RECORD_LENGTH_OFFSET);
  return { code: result, clientBytes: hello.length + reply.length - skippedBytes };
}

function remedyFor(code: string, { trustedCAs: { members } }: MemberCredentials): string {
  if (code === 'HANDSHAKE_FAILURE') return 'use a key that TLS 1.3 supports, such as RSA or P-256';
  if (code === 'CERT_REVOKED') return 'issue a new certificate';
  if (code === 'INVALID_PURPOSE') return 'issue one for both server and client authentication';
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

/** Throws unless two members with these credentials could connect to each other. */
export function checkMemberCredentials(credentials: MemberCredentials): void {
  const { chain, context, serverName } = credentials;
  const { code, clientBytes } = verifyInHandshake(context);
  if (code !== 'OK') {
    const reason = chainRejectionReason(chain, Date.now());
    if (reason !== null) throw invalidConfig(reason);
    // The check above tolerates a CA whose clock is slightly ahead.
    if (code !== null && code !== 'CERT_NOT_YET_VALID') {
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
  // The handshake verified the certificate only for server authentication. A certificate without
  // the extended key usage extension is valid for any purpose.
  const usages = chain.own.keyUsage ?? [SERVER_AUTH, CLIENT_AUTH];
  if (!usages.includes(SERVER_AUTH) || !usages.includes(CLIENT_AUTH)) {
    throw certificateMismatch('both server and client authentication', chain.own);
  }
  if (serverName !== undefined && !matches(serverName, chain.own)) {
    throw certificateMismatch(serverName, chain.own);
  }
}

function isAllowed(certificate: X509Certificate, { allowedNames = [] }: NameChecks): boolean {
  if (typeof allowedNames !== 'function') {
    return allowedNames.some((name) => matches(name, certificate));
  }
  try {
    const result: unknown = allowedNames(certificate.toLegacyObject());
    catchRejection(result);
    return result === true;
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
  if (isAllowed(old, checks) && !isAllowed(renewed, checks)) {
    throw certificateMismatch('one of allowedNames', renewed);
  }
  if (checks.serverName === undefined && matches(host, old) && !matches(host, renewed)) {
    throw certificateMismatch(host, renewed);
  }
}
