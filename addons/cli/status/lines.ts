import {
  humanizeBytes,
  humanizeCount,
  humanizeDuration,
  printable,
} from '../../../internal/text.ts';
import { adviceText } from '../../admin/diagnosis/advice.ts';
import type { Diagnosis, Finding, ServerRow } from '../../admin/diagnosis/diagnosis-types.ts';
import { formatTable, WIDTH, wrapLine } from '../terminal/format.ts';
import type { Terminal } from '../terminal/terminal.ts';

type Style = Terminal['style'];
type Color = 'green' | 'yellow' | 'red' | 'bold' | 'dim';
type Cell = readonly [text: string, color?: Color | false];

const MIN_NAME_WIDTH = 10;
const COLORS = { HEALTHY: 'green', 'AT RISK': 'yellow', DOWN: 'red', UNKNOWN: 'red' } as const;
const HEADINGS = 'server,address,role,stored,applied,contact,disk free,cert'.split(',');

/** Wraps server-supplied text as one paragraph, so line breaks cannot forge advice. */
const paragraph = (text: string, width = WIDTH, indent = ''): string[] =>
  wrapLine(printable(text), width, indent);

/** Formats a finding's cause, followed by its advice. */
export function findingLines({ cause, advice }: Finding, style: Style): string[] {
  const label = 'do: ';
  const steps = advice.flatMap((one) =>
    adviceText(one)
      .split('\n')
      .flatMap((text, i) => paragraph(text, WIDTH - label.length, i === 0 ? '' : '   '))
      .map((line, i) => (i === 0 ? style('cyan', label) : ' '.repeat(label.length)) + line),
  );
  return [...paragraph(cause).map((line) => style('bold', line)), ...steps];
}

function headLines(diagnosis: Diagnosis, style: Style): string[] {
  const { health, summary, clusterID, clusterName, term, commitIndex } = diagnosis;
  const [first = '', ...rest] = paragraph(`${health}  ${summary}`);
  const head = `${style('bold', style(COLORS[health], health))}${first.slice(health.length)}`;
  if (term === 0) return [head, ...rest];
  const name = printable(clusterName || clusterID.slice(0, 8) || '?').slice(0, 32);
  const facts = `cluster ${name}, term ${term}, entry ${commitIndex ? humanizeCount(commitIndex) : '?'}`;
  const gap = WIDTH - `${health}  ${summary}${facts}`.length;
  return gap < 2
    ? [head, ...rest, style('dim', facts)]
    : [head + ' '.repeat(gap) + style('dim', facts)];
}

function cellsOf(row: ServerRow, diagnosis: Diagnosis): Cell[] {
  const { leader, commitIndex, timeMs } = diagnosis;
  const { id, role, sinceLastContactMs, diskFreeBytes: free, certificateExpiryMs: endMs } = row;
  const isLeader = leader !== '' && id === leader;
  const has = (code: string): boolean =>
    diagnosis.findings.some((finding) => finding.code === code && finding.id === id);
  // When commits stall, compare with the leader's last index to show who lacks the pending entries.
  const isStalled = diagnosis.findings.some(({ code }) => code === 'commit-stalled');
  const stalledAt = isStalled && diagnosis.servers.find((one) => one.id === leader)?.lastIndex;
  const entry = (index: number | null, all = commitIndex): string => {
    if (index === null) return '?';
    const isComparable = leader !== '' && all > 0 && !has('committed-conflict');
    if (isLeader || !isComparable) return humanizeCount(index);
    return index >= all ? 'all' : humanizeCount(index - all);
  };
  const lastContact = sinceLastContactMs === null ? '?' : humanizeDuration(sinceLastContactMs);
  const leftMs = endMs === null ? null : endMs - timeMs;
  const certificate = leftMs === null ? '?' : leftMs > 0 ? humanizeDuration(leftMs) : 'expired';
  return [
    [printable(id) || '?'],
    [printable(row.address)],
    [role, isLeader ? 'green' : /[A-Z]/.test(role) && (row.isWorking ? 'yellow' : 'red')],
    [
      entry(row.lastIndex, stalledAt || commitIndex),
      (has('server-lagging') || has('server-catching-up')) && 'yellow',
    ],
    [entry(row.fsmIndex), has('apply-slow') && 'yellow'],
    [isLeader || leader === '' ? '-' : lastContact, !row.isWorking && leader !== '' && 'red'],
    [
      free === null ? '?' : humanizeBytes(free),
      has('no-space') ? 'red' : has('disk-low') && 'yellow',
    ],
    [certificate, has('certificate-expiring') && 'yellow'],
  ];
}

function widthOf(rows: readonly (readonly Cell[])[]): number {
  const widths = HEADINGS.map((_, i) => Math.max(...rows.map((row) => row[i]?.[0].length ?? -2)));
  return widths.reduce((sum, width) => sum + 2 + width);
}

/** Elides the middle of long IDs, because IDs in a cluster often differ only in their suffix. */
function withShortNames(rows: readonly (readonly Cell[])[]): Cell[][] {
  const longest = Math.max(...rows.map((row) => row[0]?.[0].length ?? 0));
  const half = Math.floor(Math.max(longest - (widthOf(rows) - WIDTH) - 1, MIN_NAME_WIDTH) / 2);
  const cut = (name: string): string =>
    name.length > 2 * half + 1 ? `${name.slice(0, half)}…${name.slice(-half)}` : name;
  return rows.map((row) =>
    row.map((cell, i) => (i === 0 ? [cut(cell[0]), cell[1] ?? false] : cell)),
  );
}

/** Formats the server table. Addresses that do not fit are listed below it in full, for copying. */
function tableLines(diagnosis: Diagnosis, style: Style): string[] {
  const hasTLS = diagnosis.servers.some(({ certificateExpiryMs }) => certificateExpiryMs !== null);
  const headings = HEADINGS.map((text): Cell => [text, 'dim']);
  const all = [headings, ...diagnosis.servers.map((row) => cellsOf(row, diagnosis))];
  const rows = all.map((row) => (hasTLS ? row : row.slice(0, -1)));
  const linesOf = (shown: readonly (readonly Cell[])[]): string[] =>
    formatTable(shown.map((row) => row.map(([text, tint]) => (tint ? style(tint, text) : text))));
  if (widthOf(rows) <= WIDTH) return linesOf(rows);
  const narrow = rows.map((row) => row.toSpliced(1, 1));
  const addresses = diagnosis.servers.flatMap(({ id, address }) =>
    paragraph(`${id || '?'} at ${address}`, WIDTH, '  '),
  );
  return [
    ...linesOf(widthOf(narrow) <= WIDTH ? narrow : withShortNames(narrow)),
    ...addresses.map((line) => style('dim', line)),
  ];
}

/** Explains the missing values for servers without the admin API. */
function raftOnlyLines({ servers }: Diagnosis, style: Style): string[] {
  const ids = servers.filter(({ isRaftOnly }) => isRaftOnly).map(({ id }) => id);
  if (ids.length === 0) return [];
  const text = `No admin API on ${ids.join(', ')}. On quorate nodes, call serveAdmin() to see more.`;
  return paragraph(text).map((line) => style('dim', line));
}

/** Formats each state machine's active version, and the replicas that run a different one. */
function versionLines({ machines }: Diagnosis): string[] {
  const shown = machines.map(({ name, activeVersion, code }) => {
    const others = code.filter(({ version }) => version !== activeVersion);
    const notes = others
      .map(({ id, version }) => `${id} has ${version ? `v${version}` : 'none'}`)
      .join(', ');
    return `${name || '(main)'} v${activeVersion}${notes && ` (${notes})`}`;
  });
  return shown.length === 0 ? [] : paragraph(`state machines: ${shown.join(', ')}`, WIDTH, '  ');
}

/** Formats the output of `quorate status`: the diagnosis, server table and advice. */
export function statusLines(diagnosis: Diagnosis, style: Style): string[] {
  const workers = diagnosis.disklessWorkers
    ? [`diskless workers: ${diagnosis.disklessWorkers}`]
    : [];
  const versions = [...versionLines(diagnosis), ...workers].map((line) => style('dim', line));
  const table = [...tableLines(diagnosis, style), ...versions, ...raftOnlyLines(diagnosis, style)];
  const notes = diagnosis.notes.flatMap(({ cause }) =>
    paragraph(`note: ${cause}`, WIDTH, '      '),
  );
  return [
    ...headLines(diagnosis, style),
    ...(diagnosis.term === 0 && diagnosis.health === 'UNKNOWN' ? [] : table),
    ...(notes.length === 0 ? [] : ['', ...notes]),
    ...diagnosis.findings.flatMap((finding) => ['', ...findingLines(finding, style)]),
  ];
}
