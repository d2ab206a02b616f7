/** A file opened by the user. */
export interface TraceFile {
  /** The file name, used as the server name for lines that have none. */
  readonly name: string;
  readonly text: string;
}

/** A parsed line: time, server and message. */
export interface TraceLine {
  readonly atMs: number;
  readonly who: string;
  readonly what: string;
  /** True if the line is from a real server's log, which cannot report a crash. */
  readonly isLogged?: boolean;
}

/** A simulator trace line: `   123.456 n1  leads term 2`. */
const SIMULATED = /^\s*(\d+\.\d{3}) (\S+)\s+(.+)$/;
/** A server log line: `2026-01-02T03:04:05.678Z [INFO]  raft: entering leader state: term=2`. */
const LOGGED = /^(\d{4}-\d\d-\d\dT\S+)\s+\[(\w+)\]\s+(?:[\w.-]+: )*?((?!\w+: ).+)$/;
/** The first line of a failure report: `seed 12: election-safety: n1 and n2 lead term 3`. */
const VIOLATION = /^(seed \d+|.*ERR_SIMULATION.*?): (.+)$/;

function parseJSONLine(line: string): TraceLine | null {
  let record: unknown;
  try {
    record = JSON.parse(line);
  } catch {
    return null;
  }
  if (typeof record !== 'object' || record === null) return null;
  const fields = new Map<string, unknown>(Object.entries(record));
  const text = fields.get('@message');
  const atMs = Date.parse(String(fields.get('@timestamp')));
  if (typeof text !== 'string' || Number.isNaN(atMs)) return null;
  const rest = [...fields].filter(([key]) => !key.startsWith('@'));
  const values = rest.map(([key, value]) => `${key}=${String(value)}`).join(' ');
  return { atMs, who: '', what: `${String(fields.get('@level')).toUpperCase()} ${text} ${values}` };
}

function parseLine(line: string): TraceLine | null {
  if (line.startsWith('{')) return parseJSONLine(line);
  const [, simulatedMs, who = '', does = ''] = SIMULATED.exec(line) ?? [];
  if (simulatedMs !== undefined) return { atMs: Number(simulatedMs), who, what: does };
  const [, time, level = '', text = ''] = LOGGED.exec(line) ?? [];
  const atMs = time === undefined ? Number.NaN : Date.parse(time);
  return Number.isNaN(atMs) ? null : { atMs, who: '', what: `${level} ${text}` };
}

/**
 * Parses and merges files chronologically, with times starting at 0. Unrecognized lines are
 * skipped. A violation at the top of a report becomes the last line.
 */
export function parseLines(files: readonly TraceFile[]): readonly TraceLine[] {
  const lines: TraceLine[] = [];
  let violation = '';
  for (const { name, text } of files) {
    const server = name.replace(/\.\w+$/, '');
    for (const line of text.split('\n')) {
      const read = parseLine(line);
      if (read !== null)
        lines.push(read.who === '' ? { ...read, who: server, isLogged: true } : read);
      else if (violation === '' && lines.length === 0) violation = VIOLATION.exec(line)?.[2] ?? '';
    }
  }
  lines.sort((a, b) => a.atMs - b.atMs);
  const startMs = lines[0]?.atMs ?? 0;
  const moved = lines.map((line) => ({ ...line, atMs: line.atMs - startMs }));
  const endMs = moved.at(-1)?.atMs ?? 0;
  return violation === '' || moved.length === 0
    ? moved
    : [...moved, { atMs: endMs, who: '--', what: `invariant violated: ${violation}` }];
}
