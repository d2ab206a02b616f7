import { expect, it } from 'vitest';
import { runSimulation } from '../../../dev/sim/raft/simulator.ts';
import { formatHclogJSON, formatHclogLine } from '../../../internal/log/hclog.ts';
import { leaderOf } from './frame.ts';
import { TracePlayback } from './playback.ts';
import { parseTrace } from './trace.ts';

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

it('returns null for files without trace or log lines', () => {
  expect(
    parseTrace([
      { name: 'a.png', text: '\u0000 PNG' },
      { name: 'b', text: '{}\n{"a":' },
    ]),
  ).toBeNull();
});
