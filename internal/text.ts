import { wellFormed } from './bytes.ts';
import { isBytes, isDate } from './type-guards.ts';

/**
 * The CLI invocation to suggest in messages. Without `--no-install`, npx would download a package
 * of this name when run outside the service's directory.
 */
export const QUORATE = 'npx --no-install quorate';

const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Strips control and format characters from untrusted text, to prevent terminal injection. */
export function printable(text: string): string {
  return text.replaceAll(UNPRINTABLE, '');
}

const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Spells out what {@link printable} would strip from an ID, so that it can be seen and typed. */
export function escapeName(name: string): string {
  return name.replaceAll(
    UNPRINTABLE,
    (one) => ESCAPES[one] ?? `\\u{${one.codePointAt(0)?.toString(16)}}`,
  );
}

/** Truncates text to `maxLength` characters plus "...", and strips control characters. */
export function previewText(text: string, maxLength: number): string {
  const beginning = wellFormed(printable(text.slice(0, maxLength)));
  return text.length > maxLength ? `${beginning}...` : beginning;
}

/** Formats bytes as a quoted string, escaping anything but printable ASCII as `\xNN`. */
export function quotedBytes(bytes: Uint8Array, maxLength: number): string {
  const characters = Array.from(bytes.subarray(0, maxLength), (byte) => {
    const isPlain = byte >= 0x20 && byte < 0x7f && byte !== 0x5c;
    return isPlain ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`;
  });
  return previewText(`"${characters.join('')}"`, maxLength);
}

/** Formats a truncated, JSON-like preview. Traverses only as much of the value as it displays. */
export function previewValue(value: unknown, maxLength: number): string {
  const pieces: string[] = [];
  let length = 0;
  for (const piece of previewTokens(value, maxLength)) {
    pieces.push(piece);
    length += piece.length;
    if (length > maxLength) break;
  }
  return previewText(pieces.join(''), maxLength);
}

function* previewTokens(value: unknown, maxLength: number): Generator<string, void> {
  if (typeof value === 'string') yield JSON.stringify(value.slice(0, maxLength));
  else if (typeof value !== 'object' || value === null) yield String(value);
  else if (isBytes(value)) yield `bytes ${quotedBytes(value, maxLength)}`;
  else if (isDate(value)) yield String(value.toJSON());
  else {
    const isList = Symbol.iterator in value;
    const parts: Iterable<unknown> = isList ? Object(value) : Object.keys(value);
    let separator = '';
    yield isList ? '[' : '{';
    for (const part of parts) {
      yield isList ? separator : `${separator}${String(part).slice(0, maxLength)}: `;
      yield* previewTokens(isList ? part : Reflect.get(value, String(part)), maxLength);
      separator = ', ';
    }
    yield isList ? ']' : '}';
  }
}

/** Formats a count for display: 18,204. */
export function humanizeCount(count: number): string {
  return Math.round(count).toLocaleString('en-US');
}

/** Formats a size for display: 41 GB. */
export function humanizeBytes(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), units.length - 1);
  const size = bytes / 1000 ** power;
  return `${size < 10 && power > 0 ? size.toFixed(1) : Math.round(size)} ${units[power]}`;
}

/** Formats a duration for display: 40 ms, 0.3 s, 14 min, 212 days. */
export function humanizeDuration(durationMs: number): string {
  const seconds = durationMs / 1000;
  if (seconds < 0.1) return `${Math.round(durationMs)} ms`;
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 180) return `${Math.round(seconds)} s`;
  if (seconds < 2 * 3600) return `${Math.round(seconds / 60)} min`;
  if (seconds < 2 * 86_400) return `${Math.round(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86_400)} days`;
}
