import { RaftError } from '../../internal/raft-error.ts';

/** The tag of a DER SEQUENCE. */
export const SEQUENCE_TAG = 0x30;

/** A value in DER, the format of certificates, CRLs and sessions. */
export interface DERValue {
  readonly tag: number;
  readonly content: Buffer;
}

/** Creates the error for an encoding that is not safe to read. */
export function malformed(): RaftError {
  return new RaftError(
    'ERR_TLS',
    'malformed certificate: expected DER with string name attributes',
  );
}

/** Parses the DER values in `content`. Throws on encodings that OpenSSL might read differently. */
export function parseDER({ content }: Pick<DERValue, 'content'>): DERValue[] {
  const values: DERValue[] = [];
  for (let at = 0; at < content.length;) {
    const tag = content.readUInt8(at);
    const size = content.readUInt8(at + 1);
    if ((tag & 0x1f) === 0x1f || size === 0x80) throw malformed();
    const sizeBytes = size < 0x80 ? 0 : size - 0x80;
    const start = at + 2 + sizeBytes;
    at = start + (sizeBytes === 0 ? size : content.readUIntBE(at + 2, sizeBytes));
    if (at > content.length) throw malformed();
    values.push({ tag, content: content.subarray(start, at) });
  }
  return values;
}
