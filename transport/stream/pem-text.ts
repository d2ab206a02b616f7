/** Reads PEM options, and explains why one cannot be parsed. OpenSSL's errors do not. */
import type { PEM } from './read-tls-options.ts';

/** A base64 line can start with `//` too, so only the line that opens a block is matched. */
const COMMENTED_HEADER = /^[ \t]*(?:#|\/\/|;).*-----BEGIN.*/gm;

/** Returns the text of a PEM option. As in Go, a block that is commented out does not count. */
export function pemText(pem: PEM): string {
  return Buffer.from(pem).toString().replace(COMMENTED_HEADER, '');
}

/** The first pattern that matches names the cause. No message quotes the text, which may be a key. */
const FORMAT_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^\s*$/, 'it is empty'],
  [/-\0-\0-\0/, 'it is in UTF-16: save it as UTF-8'],
  [/^0[^\0]*[^\s\P{Cc}]/u, 'it is binary, such as DER or PKCS #12: convert it to PEM with openssl'],
  [/-----(\\+r)?\\+n/, 'it has a literal \\n in place of each line break'],
  [/^[^\S\r\n\ufeff]+-----(BEGIN|END)/m, 'it is indented: remove the spaces before each line'],
  [/^["']-----BEGIN/m, 'it is in quotes: remove them'],
  [/^-----BEGIN [^-]+-----[ \t\r]*[^\s]/m, 'its line breaks were removed or replaced'],
  [/^\s*M[A-Za-z\d+/]{60}[A-Za-z\d+/=\s]*$/, 'it lacks the BEGIN and END lines'],
];

/** Returns what is wrong with the format of a value that failed to parse, if that is evident. */
export function findFormatMistake(pem: PEM): string | null {
  const text = Buffer.from(pem).toString();
  const known = FORMAT_MISTAKES.find(([pattern]) => pattern.test(text));
  if (known !== undefined) return known[1];
  if (pemText(pem).includes('-----BEGIN')) return null;
  if (text.includes('-----BEGIN')) return 'it is commented out';
  if (Buffer.from(text, 'base64').includes('-----BEGIN'))
    return 'it is encoded in base64, as in a Kubernetes secret: decode it';
  return text.trim().includes('\n') ? null : 'pass the contents of a file, not its path';
}

/** Returns {@link findFormatMistake} in parentheses, to append to a message. */
export function formatHint(pem: PEM): string {
  const mistake = findFormatMistake(pem);
  return mistake === null ? '' : ` (${mistake})`;
}
