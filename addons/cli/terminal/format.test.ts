import { expect, it } from 'vitest';
import { formatJSON, formatTable, wrapMessage } from './format.ts';

const WORDS = 'word '.repeat(14);

it.each([
  '`npx --no-install quorate reset DIR`',
  '"npx --no-install quorate reset DIR",',
  'npx --no-install quorate reset DIR',
])('wraps advice with a hanging indent and does not split %s', (command) => {
  expect(wrapMessage(`do: ${WORDS}${command}`)).toBe(`do: ${WORDS.trim()}\n    ${command}`);
});

it('preserves the spacing and colors of lines that fit', () => {
  const message = `a   b\n\n  \u001B[31m${'x'.repeat(75)}\u001B[39m  y`;
  expect(wrapMessage(message)).toBe(message);
});

it('keeps table cells on one line and escapes JSON losslessly', () => {
  expect(formatTable([['a\ndo: this', 'b']])).toHaveLength(1);
  const value = { name: 'ä\u001B\u009B\u202E\u{E0001}' };
  expect(formatJSON(value)).toMatch(/^[ -~ä]+$/);
  expect(JSON.parse(formatJSON(value))).toEqual(value);
});
