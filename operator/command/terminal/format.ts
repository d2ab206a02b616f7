import { Table } from '../libraries.ts';

const BORDERS = ['top', 'bottom', 'left', 'right'].flatMap((side) => [side, `${side}-mid`]);
const CORNERS = ['top-left', 'top-right', 'bottom-left', 'bottom-right', 'mid', 'mid-mid'];
const NO_LINES = Object.fromEntries([...BORDERS, ...CORNERS].map((name) => [name, '']));

/** The lines of a table without borders. Cells may have colours. */
export function tableOf(rows: readonly (readonly string[])[]): string[] {
  const table = new Table({
    chars: { ...NO_LINES, middle: '  ' },
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
  });
  for (const row of rows) table.push([...row]);
  const lines = table.toString().split('\n');
  return lines.map((line) => line.trimEnd());
}
