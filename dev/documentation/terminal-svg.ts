/** Renders ANSI-colored terminal output as SVG. */
import type { Terminal } from '../../addons/cli/terminal/terminal.ts';

const ESCAPE = '\u001B';
const COLUMN_PX = 8.4;
const LINE_PX = 20;
const MARGIN_PX = 20;
const STYLES = [
  { name: 'bold', on: 1, off: 22, svg: 'font-weight="bold"' },
  { name: 'dim', on: 2, off: 22, svg: 'fill="#8b949e"' },
  { name: 'red', on: 31, off: 39, svg: 'fill="#ff7b72"' },
  { name: 'green', on: 32, off: 39, svg: 'fill="#56d364"' },
  { name: 'yellow', on: 33, off: 39, svg: 'fill="#e3b341"' },
  { name: 'cyan', on: 36, off: 39, svg: 'fill="#56d4dd"' },
];

/** Applies ANSI styles even if stdout is not a TTY. */
export const withEscapes: Terminal['style'] = (format, content) => {
  const style = STYLES.find(({ name }) => name === format);
  if (style === undefined) throw new Error(`expected a supported style, got ${format}`);
  return `${ESCAPE}[${style.on}m${content}${ESCAPE}[${style.off}m`;
};

function renderLine(line: string, row: number): string {
  const content = line
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll(new RegExp(`${ESCAPE}\\[(\\d+)m`, 'g'), (_, code) => {
      const style = STYLES.find(({ on }) => on === Number(code));
      return style === undefined ? '</tspan>' : `<tspan ${style.svg}>`;
    });
  const y = MARGIN_PX + (row + 0.7) * LINE_PX;
  return `<text x="${MARGIN_PX}" y="${y}" xml:space="preserve">${content}</text>`;
}

/** Renders lines as an 80-column terminal. */
export function renderTerminalSVG(lines: readonly string[]): string {
  const width = 80 * COLUMN_PX + 2 * MARGIN_PX;
  const height = lines.length * LINE_PX + 2 * MARGIN_PX;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" fill="#e6edf3"`,
    ` viewBox="0 0 ${width} ${height}" font-family="Menlo, Consolas, monospace" font-size="14">`,
    '<title>The output of quorate status</title>',
    '<rect width="100%" height="100%" rx="8" fill="#0d1117"/>',
    ...lines.flatMap((line, row) => (line === '' ? [] : renderLine(line, row))),
    '</svg>\n',
  ].join('\n');
}
