// Both of Node's peer certificate getters are unsafe with untrusted certificates.
// `getPeerCertificate` aborts Node 26.1, uncatchably, if a name attribute is not a string.
// `getPeerX509Certificate` never frees the chain that the peer has sent.
import { X509Certificate } from 'node:crypto';
import tls from 'node:tls';
import { previewText } from '../../internal/text.ts';
import { describeCertificate } from './certificates.ts';
import { malformed, parseDER, SEQUENCE_TAG } from './der.ts';

/** Maximum number of characters of a peer certificate to quote in an error. */
export const MAX_QUOTED_LENGTH = 400;

/** The tag of the peer certificate in a serialized OpenSSL session. */
const PEER_TAG = 0xa3;
/** The tag of a certificate's version, which may be missing. */
const VERSION_TAG = 0xa0;
/** UTF8String, NumericString, PrintableString, T61String, IA5String, UniversalString, BMPString. */
const TEXT_TAGS = new Set([0x0c, 0x12, 0x13, 0x14, 0x16, 0x1c, 0x1e]);

/**
 * Extracts the peer's certificate, valid or not, from the serialized TLS session. Node does not
 * guarantee the session format, so members must still be able to connect if this finds nothing.
 */
function certificateInSession(socket: tls.TLSSocket): X509Certificate | undefined {
  const bytes = socket.getSession() ?? Buffer.of();
  // Some Node releases prepend their own header to OpenSSL's SEQUENCE.
  const start = bytes.findIndex((byte, at) => {
    const sizeBytes = (bytes[at + 1] ?? 0) - 0x80;
    const restBytes = bytes.length - at - 2 - sizeBytes;
    if (byte !== SEQUENCE_TAG || sizeBytes < 1 || sizeBytes > 3 || restBytes < 0) return false;
    return bytes.readUIntBE(at + 2, sizeBytes) === restBytes;
  });
  try {
    const session = parseDER({ content: bytes.subarray(start) }).flatMap(parseDER);
    const peer = session.find(({ tag }) => tag === PEER_TAG);
    return peer && new X509Certificate(peer.content);
  } catch {
    return undefined;
  }
}

/** Throws unless all subject and issuer attributes are strings. */
export function checkNames(certificate: X509Certificate): void {
  const [signed] = parseDER({ content: certificate.raw }).flatMap(parseDER);
  const fields = signed === undefined ? [] : parseDER(signed);
  const [, , issuer, , subject] = fields.filter(({ tag }) => tag !== VERSION_TAG);
  if (issuer === undefined || subject === undefined) throw malformed();
  // A name is a list of sets of attributes, and an attribute is a type and a value.
  const attributes = [issuer, subject].flatMap(parseDER).flatMap(parseDER).map(parseDER);
  if (!attributes.every(([, value]) => TEXT_TAGS.has(value?.tag ?? 0))) throw malformed();
}

/** Returns the peer certificate that OpenSSL verified, without its chain. Throws if malformed. */
export function verifiedPeerCertificate(socket: tls.TLSSocket): tls.PeerCertificate {
  const presented = certificateInSession(socket);
  if (presented !== undefined) checkNames(presented);
  return tls.TLSSocket.prototype.getPeerCertificate.call(socket);
}

/** Summarizes the peer certificate on one line, or returns `null` if not found. Never throws. */
export function describePeer(socket: tls.TLSSocket): string | null {
  const presented = certificateInSession(socket);
  try {
    return presented === undefined
      ? null
      : previewText(describeCertificate(presented), MAX_QUOTED_LENGTH);
  } catch {
    return 'a malformed certificate';
  }
}
