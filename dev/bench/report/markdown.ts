import type { Interval } from '../statistics.ts';

const MAX_COLUMNS = 100;

/** Formats a number to `digits` significant digits. */
export function formatNumber(value: number, digits = 3): string {
  return value.toLocaleString('en', { maximumSignificantDigits: digits });
}

/** Formats a range in parentheses, or nothing if it is a single value. */
export function formatRange(low: number, high: number, digits = 3): string {
  return low === high ? '' : ` (${formatNumber(low, digits)}–${formatNumber(high, digits)})`;
}

/** Formats a ratio and its range. */
export function formatRatio({ low, middle, high }: Interval): string {
  return `**${formatNumber(middle)}**${formatRange(low, high, 2)}`;
}

/** Formats the factor by which the better side of a ratio leads. */
export function formatFactor({ middle }: Interval): string {
  return `${formatNumber(Math.max(middle, 1 / middle), 2)}×`;
}

/** Formats a Markdown table. */
export function formatTable(
  head: readonly string[],
  lines: readonly (readonly string[])[],
): string {
  return [head, head.map(() => '---'), ...lines]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}

/** Wraps a paragraph, or a list item that starts with a dash. */
export function wrap(text: string): string {
  const indent = text.startsWith('- ') ? '  ' : '';
  const [first = '', ...words] = text.split(' ');
  const lines: string[] = [];
  let line = first;
  for (const word of words) {
    if (line.length + 1 + word.length <= MAX_COLUMNS) line += ` ${word}`;
    else {
      lines.push(line);
      line = indent + word;
    }
  }
  return [...lines, line].join('\n');
}
