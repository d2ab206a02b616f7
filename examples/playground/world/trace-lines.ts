/** A file that somebody opens. */
export interface TraceFile {
  /** Its name, which is the name of the server if the lines have none. */
  readonly name: string;
  readonly text: string;
}

/** Who did what, and when. */
export interface TraceLine {
  readonly atMs: number;
  readonly who: string;
  readonly what: string;
}

/** A line of the simulator: `   123.456 n1  leads term 2`. */
const SIMULATED = /^\s*(\d+\.\d{3}) (\S+)\s+(.+)$/;
/** A line of a server: `2026-01-02T03:04:05.678Z [INFO]  raft: entering leader state: term=2`. */
const LOGGED = /^(\d{4}-\d\d-\d\dT\S+)\s+\[(\w+)\]\s+(?:[\w.-]+: )*?((?!\w+: ).+)$/;
/** How a failed run begins: `seed 12: election-safety: n1 and n2 lead term 3`. */
const BROKEN = /^(seed \d+|.*ERR_SIMULATION.*?): (.+)$/;

function readObject(line: string): TraceLine | null {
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

function readLine(line: string): TraceLine | null {
  if (line.startsWith('{')) return readObject(line);
  const [, simulatedMs, who = '', does = ''] = SIMULATED.exec(line) ?? [];
  if (simulatedMs !== undefined) return { atMs: Number(simulatedMs), who, what: does };
  const [, time, level = '', text = ''] = LOGGED.exec(line) ?? [];
  const atMs = time === undefined ? Number.NaN : Date.parse(time);
  return Number.isNaN(atMs) ? null : { atMs, who: '', what: `${level} ${text}` };
}

/**
 * The lines of some files in the order of time, beginning at 0. What is no line of a trace is
 * skipped; a broken rule, with which a report begins, is told at the end.
 */
export function readLines(files: readonly TraceFile[]): readonly TraceLine[] {
  const lines: TraceLine[] = [];
  let broken = '';
  for (const { name, text } of files) {
    const server = name.replace(/\.\w+$/, '');
    for (const line of text.split('\n')) {
      const read = readLine(line);
      if (read !== null) lines.push(read.who === '' ? { ...read, who: server } : read);
      else if (broken === '' && lines.length === 0) broken = BROKEN.exec(line)?.[2] ?? '';
    }
  }
  lines.sort((a, b) => a.atMs - b.atMs);
  const startMs = lines[0]?.atMs ?? 0;
  const moved = lines.map((line) => ({ ...line, atMs: line.atMs - startMs }));
  const endMs = moved.at(-1)?.atMs ?? 0;
  return broken === '' || moved.length === 0
    ? moved
    : [...moved, { atMs: endMs, who: '--', what: `a rule is broken: ${broken}` }];
}
