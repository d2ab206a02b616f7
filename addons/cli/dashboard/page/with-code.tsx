import type { JSX } from 'preact';

/** A backtick within a word, as in a server's ID, neither starts nor ends code. */
const CODE = /(?<=^|[\s(])`(\w[^`]*)`(?=$|[\s.,;:)])/;

/** Renders backtick-quoted text as code. */
export function withCode(text: string): (JSX.Element | string)[] {
  return text.split(CODE).map((part, i) => (i % 2 === 0 ? part : <code key={part}>{part}</code>));
}
