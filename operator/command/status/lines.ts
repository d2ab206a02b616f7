import { printable } from '../../../internal/log/printable.ts';
import { shownBytes, shownCount, shownDuration } from '../../../internal/log/units.ts';
import { LIMITS } from '../../verdict/resource-findings.ts';
import type { Finding, ServerRow, Verdict } from '../../verdict/verdict-types.ts';
import { tableOf } from '../terminal/format.ts';
import type { Terminal } from '../terminal/terminal.ts';

type Style = Terminal['style'];
type Colour = 'green' | 'yellow' | 'red' | 'bold' | 'dim';
type Cell = readonly [text: string, colour?: Colour | false];

const WIDTH = 100;
const MIN_NAME_WIDTH = 10;
const COLOURS = { HEALTHY: 'green', 'AT RISK': 'yellow', DOWN: 'red', UNKNOWN: 'red' } as const;
const HEADINGS = 'server,address,role,stored,applied,heard,disk free,certificate'.split(',');

/** Breaks a text between words. A command in backticks stays whole, so that it can be copied. */
function wrapped(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of printable(text).match(/(`[^`]*`|\S)+/g) ?? []) {
    const last = lines.at(-1);
    if (last === undefined || last.length + word.length >= width) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}

/** The cause of a finding, and then its advice. */
export function findingLines({ cause, advice }: Finding, style: Style): string[] {
  const label = 'do: ';
  const steps = advice.flatMap((step) =>
    wrapped(step, WIDTH - label.length).map(
      (line, i) => (i === 0 ? style('cyan', label) : ' '.repeat(label.length)) + line,
    ),
  );
  return [...wrapped(cause, WIDTH).map((line) => style('bold', line)), ...steps];
}

function headLines(verdict: Verdict, style: Style): string[] {
  const { health, summary, clusterID, clusterName, term, commitIndex } = verdict;
  const [first = '', ...rest] = wrapped(summary, WIDTH - health.length - 2);
  const head = `${style('bold', style(COLOURS[health], health))}  ${first}`;
  if (term === 0) return [head, ...rest];
  const name = printable(clusterName || clusterID.slice(0, 8) || '?').slice(0, 40);
  const facts = `cluster ${name}, term ${term}, entry ${shownCount(commitIndex)}`;
  const gap = WIDTH - `${health}  ${summary}${facts}`.length;
  return gap < 2
    ? [head, ...rest, style('dim', facts)]
    : [head + ' '.repeat(gap) + style('dim', facts)];
}

function cellsOf(row: ServerRow, verdict: Verdict): Cell[] {
  const { leader, commitIndex, timeMs } = verdict;
  const { id, role, silenceMs, diskFreeBytes: free, certificateEndMs: endMs } = row;
  const isLeader = leader !== '' && id === leader;
  const has = (code: string): boolean =>
    verdict.findings.some((finding) => finding.code === code && finding.id === id);
  // While entries wait, a follower that has all committed ones may still lack them.
  const isStalled = verdict.findings.some(({ code }) => code === 'commit-stalled');
  const stalledAt = isStalled && verdict.servers.find((one) => one.id === leader)?.lastIndex;
  const entry = (index: number | null, all = commitIndex): string => {
    if (index === null) return '?';
    if (leader === '' || isLeader) return shownCount(index);
    return index >= all ? 'all' : shownCount(index - all);
  };
  const heard = silenceMs === null ? '?' : shownDuration(silenceMs);
  const leftMs = endMs === null ? null : endMs - timeMs;
  const certificate = leftMs === null ? '?' : leftMs > 0 ? shownDuration(leftMs) : 'ended';
  return [
    [printable(id) || '?'],
    [printable(row.address)],
    [role, isLeader ? 'green' : /[A-Z]/.test(role) && (row.isWorking ? 'yellow' : 'red')],
    [entry(row.lastIndex, stalledAt || commitIndex), has('server-behind') && 'yellow'],
    [entry(row.finishedIndex), has('apply-slow') && 'yellow'],
    [isLeader || leader === '' ? '-' : heard, !row.isWorking && leader !== '' && 'red'],
    [free === null ? '?' : shownBytes(free), has('disk-low') && 'yellow'],
    [certificate, leftMs !== null && leftMs < LIMITS.certificateMs && 'yellow'],
  ];
}

/** Cuts the addresses, and then the names, as far as the table needs it to fit. */
function fitted(rows: readonly (readonly Cell[])[]): Cell[][] {
  const widths = (rows[0] ?? []).map((_, i) =>
    Math.max(...rows.map((row) => row[i]?.[0].length ?? 0)),
  );
  for (const column of [1, 0]) {
    const excess = widths.reduce((sum, width) => sum + 2 + width) - WIDTH;
    widths[column] = Math.max((widths[column] ?? 0) - Math.max(excess, 0), MIN_NAME_WIDTH);
  }
  const cut = (text: string, width = 0): string =>
    text.length > width ? `${text.slice(0, width - 1)}…` : text;
  return rows.map((row) => row.map(([text, colour = false], i) => [cut(text, widths[i]), colour]));
}

function tableLines(verdict: Verdict, style: Style): string[] {
  const hasTLS = verdict.servers.some(({ certificateEndMs }) => certificateEndMs !== null);
  const headings = HEADINGS.map((text): Cell => [text, 'dim']);
  const rows = [headings, ...verdict.servers.map((row) => cellsOf(row, verdict))];
  const shown = fitted(rows.map((row) => (hasTLS ? row : row.slice(0, -1))));
  return tableOf(shown.map((row) => row.map(([text, tint]) => (tint ? style(tint, text) : text))));
}

/** Says why the table has little of some servers. */
function raftOnlyLines({ servers }: Verdict, style: Style): string[] {
  const ids = servers.filter(({ isRaftOnly }) => isRaftOnly).map(({ id }) => id);
  if (ids.length === 0) return [];
  const text = `Only Raft answers at ${ids.join(', ')}. If that is Node, serveOperator() shows more.`;
  return wrapped(text, WIDTH).map((line) => style('dim', line));
}

/** The version in force of each state machine, and the replicas whose code has another. */
function versionLines({ machines }: Verdict): string[] {
  const shown = machines.map(({ name, inForce, code }) => {
    const others = code.filter(({ version }) => version !== inForce);
    const notes = others.map(({ id, version }) => `${id} has ${version || 'none'}`).join(', ');
    return `${name || 'machine'} ${inForce}${notes && ` (${notes})`}`;
  });
  return shown.length === 0 ? [] : wrapped(`versions: ${shown.join(', ')}`, WIDTH);
}

/** What `quorate status` prints: the verdict, the facts, and what to do. */
export function statusLines(verdict: Verdict, style: Style): string[] {
  const versions = versionLines(verdict).map((line) => style('dim', line));
  const table = [...tableLines(verdict, style), ...versions, ...raftOnlyLines(verdict, style)];
  const notes = verdict.notes.flatMap(({ cause }) => wrapped(`note: ${cause}`, WIDTH));
  return [
    ...headLines(verdict, style),
    ...(verdict.term === 0 && verdict.health === 'UNKNOWN' ? [] : table),
    ...notes,
    ...verdict.findings.flatMap((finding) => ['', ...findingLines(finding, style)]),
  ];
}

/** One line of JSON. `JSON.stringify` alone lets some control characters pass. */
export function jsonLine(value: object): string {
  return JSON.stringify(value, (_, one) => (typeof one === 'string' ? printable(one) : one));
}
