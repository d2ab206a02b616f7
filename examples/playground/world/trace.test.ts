import { expect, it } from 'vitest';
import { runSimulation } from '../../../dev/sim/raft/simulator.ts';
import { formatHclogJSON, formatHclogLine } from '../../../internal/log/hclog.ts';
import { leaderOf } from './frame.ts';
import { TracePlayback } from './playback.ts';
import { parseTrace } from './trace.ts';
import type { TraceFile } from './trace-lines.ts';

it('parses a simulator trace and ends with the invariant violation', async () => {
  const { trace, committed } = await runSimulation({
    seed: 5,
    nodes: 3,
    faults: ['kill'],
    durationMs: 800,
    traceLines: 100_000,
    profile: { spares: 0, neighbors: 0, snapshotThreshold: 1000 },
  });
  const report = ['seed 5: election-safety: n1 and n2 lead term 3', 'to reproduce: ...', ...trace];
  const recording = parseTrace([{ name: 'bug.txt', text: report.join('\n') }]);
  if (recording === null) throw new Error('expected a recording');
  const playback = new TracePlayback(recording);
  playback.play(Number.POSITIVE_INFINITY);
  const { servers } = playback.frame;
  expect(servers.map(({ id }) => id)).toEqual(['n1', 'n2', 'n3']);
  // A trace shows a commit only when a command is applied, and elections can follow the last one.
  const lastCommand = /applies (\d+):/.exec(trace.findLast((line) => / applies /.test(line)) ?? '');
  for (const { commitIndex, entries } of servers) {
    expect(commitIndex).toBe(Number(lastCommand?.[1]));
    expect(entries.at(-1)?.index).toBe(committed);
  }
  expect(recording.events.at(-1)?.text).toBe(
    'invariant violated: election-safety: n1 and n2 lead term 3',
  );
  expect(recording.events.some(({ text }) => /^n\d leads term 2$/.test(text))).toBe(true);
  const sent = trace.find((line) => /sends append t\d+ prev \S+ \[\d/.test(line)) ?? '';
  expect(recording.at(Number.parseFloat(sent) + 0.01).messages).toContainEqual(
    expect.objectContaining({ kind: 'entries', to: sent.split(' ').at(-1) }),
  );
});

it.each([formatHclogLine, formatHclogJSON])('parses server logs written by %o', (format) => {
  const line = (second: number, message: string, fields: Record<string, unknown>) =>
    format({
      time: new Date(Date.UTC(2026, 1, 3, 4, 5, second)),
      level: 'INFO',
      name: 'raft',
      message,
      fields,
    });
  const leader = [
    line(0, 'entering follower state', { follower: 'Node at a:1 [Follower]', 'leader-id': '' }),
    line(2, 'entering candidate state', { node: 'Node at a:1 [Candidate]', term: 2 }),
    line(3, 'election won', { term: 2, tally: 2 }),
    line(3, 'entering leader state', { leader: 'Node at a:1 [Leader]' }),
  ];
  const follower = [line(4, 'entering follower state', { follower: 'Node', 'leader-id': 'a' })];
  const recording = parseTrace([
    { name: 'b.log', text: follower.join('') },
    { name: 'a.log', text: leader.join('') },
  ]);
  expect(recording?.at(2500).servers[0]).toMatchObject({ id: 'a', role: 'candidate', term: 1 });
  const last = recording?.at(4000);
  expect(last && leaderOf(last)).toMatchObject({ id: 'a', term: 2 });
  expect(last?.servers[1]).toMatchObject({ id: 'b', leader: 'a' });
});

/** Formats a server's log from pairs of a second and a message. */
function logOf(name: string, ...lines: [second: number, message: string][]) {
  const text = lines.map(
    ([at, message]) => `2026-02-03T04:05:0${at}.000Z [INFO]  raft: ${message}`,
  );
  return { name, text: text.join('\n') };
}

const FOLLOWS = 'entering follower state: leader-id=';
const STARTS = 'initial configuration: index=1 servers=[]';
const wins = (term: number): string => `election won: term=${term} tally=2`;
const statesOf = (files: TraceFile[], atMs: number) =>
  parseTrace(files)
    ?.at(atMs)
    .servers.map(({ status, role }) => (status === 'running' ? role : status));

it('shows a leader as stopped if its log ends before a later term has a leader', () => {
  const files = [logOf('a', [0, wins(2)]), logOf('b', [3, wins(3)])];
  expect(statesOf(files, 2000)).toEqual(['leader', 'follower']);
  expect(statesOf(files, 3000)).toEqual(['stopped', 'leader']);
});

it('shows a killed leader as stopped until it restarts', () => {
  const files = [logOf('a', [0, wins(2)], [5, STARTS], [6, FOLLOWS]), logOf('b', [3, wins(3)])];
  expect(statesOf(files, 4000)).toEqual(['stopped', 'leader']);
  expect(statesOf(files, 5000)).toEqual(['follower', 'leader']);
});

it('shows two leaders if the old one steps down later, or if they share a term', () => {
  const stale = [logOf('a', [0, wins(2)], [5, FOLLOWS]), logOf('b', [3, wins(3)])];
  expect(statesOf(stale, 4000)).toEqual(['leader', 'leader']);
  const sameTerm = [logOf('a', [0, wins(2)]), logOf('b', [3, wins(2)])];
  expect(statesOf(sameTerm, 4000)).toEqual(['leader', 'leader']);
});

it('infers no crash in a simulator trace, which reports every crash', () => {
  const text = '0.000 n1  leads term 2\n5.000 n2  leads term 3';
  expect(statesOf([{ name: 'trace', text }], 5)).toEqual(['leader', 'leader']);
});

it('returns null for files without trace or log lines', () => {
  expect(
    parseTrace([
      { name: 'a.png', text: '\u0000 PNG' },
      { name: 'b', text: '{}\n{"a":' },
    ]),
  ).toBeNull();
});
