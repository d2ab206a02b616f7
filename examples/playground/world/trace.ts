import type { Entry, MessageKind, Name, Server } from './frame.ts';
import { Recording } from './recording.ts';
import { parseLines, type TraceFile, type TraceLine } from './trace-lines.ts';

/** Traces have no arrival times, so assume the simulated network's typical latency. */
const LATENCY_MS = 1;

const NEW_SERVER: Omit<Server, 'id'> = {
  status: 'running',
  role: 'follower',
  term: 0,
  votedFor: null,
  leader: null,
  heardAtMs: null,
  entries: [],
  snapshotIndex: 0,
  commitIndex: 0,
  value: null,
  voters: [],
};

const STARTS = /initial configuration/;
const STEPS_DOWN = /entering (follower|candidate) state/;

type Change = Partial<Omit<Server, 'id'>>;
type Reader = (found: readonly string[], server: Server, atMs: number) => Change;

function entriesIn(span: string): readonly Entry[] {
  const [first = '', last = first] = span.split('..');
  const [from = 0, term = 0] = first.split(':').map(Number);
  const [to = 0, lastTerm = 0] = last.split(':').map(Number);
  // A span lists only its endpoints. Use the last term, an upper bound, for the entries between.
  return Array.from({ length: Math.max(0, Math.min(to - from + 1, 10_000)) }, (_, at) => ({
    index: from + at,
    term: at === 0 ? term : lastTerm,
    kind: 'letter',
    text: '·',
  }));
}

function votersIn(servers: string): readonly Name[] {
  return [...servers.matchAll(/Voter,? ID:([^ ,}]+)/g)].map(([, id = '']) => id);
}

/** Maps a line to a change in its server's state. The first match wins. */
const readers: readonly (readonly [RegExp, Reader])[] = [
  [/^starts$/, () => ({ status: 'running', role: 'follower', leader: null })],
  [/^crashes/, () => ({ status: 'stopped', role: 'follower', leader: null })],
  [
    /^asks for store (\S+)/,
    ([span = ''], { entries }) => {
      const added = entriesIn(span);
      const from = added[0]?.index ?? 0;
      return { entries: [...entries.filter(({ index }) => index < from), ...added] };
    },
  ],
  [
    /^asks for replace from (\d+) with (\S+)/,
    ([from, span = ''], { entries }) => ({
      entries: [...entries.filter(({ index }) => index < Number(from)), ...entriesIn(span)],
    }),
  ],
  [
    /^asks for delete (\d+)\.\.(\d+)/,
    ([min, max], { entries }) => ({
      entries: entries.filter(({ index }) => index < Number(min) || index > Number(max)),
    }),
  ],
  [/^asks for keys .*CurrentTerm=(\d+)/, ([term]) => ({ term: Number(term) })],
  [/^asks for snapshot \d+-(\d+)-/, ([index]) => ({ snapshotIndex: Number(index) })],
  [
    /^sends append-reply t\d+ ok .*to (\S+)$/,
    ([leader = null], _server, atMs) => ({ leader, heardAtMs: atMs }),
  ],
  [/^restores the state of (\d+)/, ([index]) => ({ snapshotIndex: Number(index) })],
  [/^applies (\d+):/, ([index]) => ({ commitIndex: Number(index) })],
  [/^leads term (\d+)/, ([term]) => ({ role: 'leader', term: Number(term) })],
  [/entering leader state/, () => ({ role: 'leader', leader: null })],
  [
    /entering candidate state.*\bterm=(\d+)/,
    ([term], server) => ({
      role: 'candidate',
      leader: null,
      term: Math.max(server.term, Number(term) - 1),
    }),
  ],
  [/election won.*\bterm=(\d+)/, ([term]) => ({ role: 'leader', term: Number(term) })],
  [
    /entering follower state.*\bleader-id="?([^" ]*)/,
    ([leader], _server, atMs) => ({ role: 'follower', leader: leader || null, heardAtMs: atMs }),
  ],
  [
    /initial configuration.*\bservers="?(.*)/,
    ([all = '']) => ({ status: 'running', role: 'follower', leader: null, voters: votersIn(all) }),
  ],
  [/updating configuration.*\bservers="?(.*)/, ([all = '']) => ({ voters: votersIn(all) })],
];

const kinds: readonly (readonly [RegExp, MessageKind])[] = [
  [/^append t\d+ .*\[\]/, 'heartbeat'],
  [/^append t/, 'entries'],
  [/^\S+-reply .*(no|yes|ok)/, 'received'],
  [/^pre-vote t/, 'ask-pre-vote'],
  [/^vote t/, 'ask-vote'],
  [/^snapshot t/, 'snapshot'],
  [/^timeout-now/, 'take-over'],
];

function kindOf(words: string): MessageKind {
  if (/^(pre-)?vote-reply/.test(words)) return words.endsWith('yes') ? 'yes' : 'no';
  return kinds.find(([pattern]) => pattern.test(words))?.[1] ?? 'received';
}

function readMessage(recording: Recording, { atMs, who, what }: TraceLine, number: number): void {
  const [, words = '', to = ''] = /^sends (.*) to (\S+)$/.exec(what) ?? [];
  if (to === '') return;
  const term = Number(/\bt(\d+)/.exec(words)?.[1] ?? 0);
  const timing = { sentMs: atMs, arrivesMs: atMs + LATENCY_MS, lostMs: Number.POSITIVE_INFINITY };
  recording.addMessage({
    number,
    from: who,
    to,
    kind: kindOf(words),
    term,
    text: '',
    rpc: null,
    ...timing,
  });
}

/** Whether a line is a high-frequency, minor event. */
function isDetail(what: string): boolean {
  return /^(sends|asks for|has synced|applies|is asked|answers|commits|DEBUG|TRACE)\b/.test(what);
}

/** Whether a leader logs that it steps down before it restarts, or before its log ends. */
function stepsDown(id: Name, lines: readonly TraceLine[], from: number): boolean {
  const next = lines.find(
    ({ who, what }, at) => at > from && who === id && (STARTS.test(what) || STEPS_DOWN.test(what)),
  );
  return next !== undefined && STEPS_DOWN.test(next.what);
}

/** A killed leader logs nothing, so infer its death once a line has made another server the leader. */
function stopKilledLeaders(
  recording: Recording,
  lines: readonly TraceLine[],
  number: number,
): void {
  const line = lines[number];
  if (!line?.isLogged || !/election won|entering leader state/.test(line.what)) return;
  const { atMs, who } = line;
  const term = recording.latest(who)?.term ?? 0;
  for (const old of recording.at(atMs).servers) {
    if (old.role !== 'leader' || old.term >= term || stepsDown(old.id, lines, number)) continue;
    recording.addState(atMs, { ...old, status: 'stopped', role: 'follower' });
    const text = `${old.id} appears to have stopped.`;
    const why = `${who} leads a later term, and the log of ${old.id} never shows it stepping down.`;
    recording.addEvent({ atMs, text, why, server: old.id, isDetail: false });
  }
}

/**
 * Parses simulator traces or server logs (one file per server). Returns `null` if no line is
 * recognized.
 */
export function parseTrace(files: readonly TraceFile[]): Recording | null {
  const recording = new Recording();
  const lines = parseLines(files);
  const names = new Set(lines.map(({ who }) => who).filter((who) => who !== '--'));
  for (const id of [...names].sort()) recording.addState(0, { id, ...NEW_SERVER });
  lines.forEach((line, number) => {
    const { atMs, who, what } = line;
    const server = recording.latest(who);
    for (const [pattern, read] of readers) {
      const found = pattern.exec(what);
      if (found === null || server === undefined) continue;
      recording.addState(atMs, { ...server, ...read(found.slice(1), server, atMs) });
      break;
    }
    stopKilledLeaders(recording, lines, number);
    if (what.startsWith('sends ')) readMessage(recording, line, number);
    const text = server === undefined ? what : `${who} ${what}`;
    recording.addEvent({
      atMs,
      text,
      why: '',
      server: server?.id ?? null,
      isDetail: isDetail(what),
    });
  });
  return lines.length === 0 ? null : recording;
}
