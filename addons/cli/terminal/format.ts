import { stripVTControlCharacters } from 'node:util';
import { printable } from '../../../internal/text.ts';
import { Table } from '../libraries.ts';

/** The output width, in columns. */
export const WIDTH = 80;

/**
 * Matches a word and its leading spaces. A shell command, either quoted or running to the end of
 * the line, counts as one word.
 */
const WORD = / *(`[^`]*`|"npx [^"]*"|npx --no-install quorate .*|[^ ])+/g;

const BORDERS = ['top', 'bottom', 'left', 'right'].flatMap((side) => [side, `${side}-mid`]);
const CORNERS = ['top-left', 'top-right', 'bottom-left', 'bottom-right', 'mid', 'mid-mid'];
const NO_LINES = Object.fromEntries([...BORDERS, ...CORNERS].map((name) => [name, '']));

/** Formats a borderless table. Cells may contain color codes. */
export function formatTable(rows: readonly (readonly string[])[]): string[] {
  const table = new Table({
    chars: { ...NO_LINES, middle: '  ' },
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
  });
  for (const row of rows) table.push(row.map((cell) => cell.replaceAll('\n', '')));
  const lines = table.toString().split('\n');
  return lines.map((line) => line.trimEnd());
}

/**
 * Wraps a line at word boundaries. Shell commands are never split, so they can be copied.
 *
 * @param indent the prefix for continuation lines
 */
export function wrapLine(text: string, width = WIDTH, indent = ''): string[] {
  const lines: string[] = [];
  for (const word of text.match(WORD) ?? ['']) {
    const last = lines.pop();
    if (last === undefined) lines.push(word);
    else if (stripVTControlCharacters(last + word).length <= width) lines.push(last + word);
    else lines.push(last, indent + word.trimStart());
  }
  return lines;
}

/** Wraps each line of a message, with a hanging indent that aligns with the text of a step. */
export function wrapMessage(message: string): string {
  const indentOf = (line: string) => Math.max(/^ *(do: )?(\d+\. )?/.exec(line)?.[0].length ?? 0, 2);
  const lines = message.split('\n');
  return lines.flatMap((line) => wrapLine(line, WIDTH, ' '.repeat(indentOf(line)))).join('\n');
}

/** Like `JSON.stringify`, but escapes every character that could control a terminal. */
export function formatJSON(value: object, indent = 0): string {
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(value, null, indent).replaceAll(/[^\n -~]/gu, (one) =>
    printable(one) === one ? one : one.split('').map(escaped).join(''),
  );
}
