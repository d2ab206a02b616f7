import { describe, expect, it } from 'vitest';
import { formatList } from './events.ts';
import { type Frame, leaderOf, type Message, partitionsOf, type Server } from './frame.ts';
import { type Lesson, LessonPlayer } from './lesson.ts';
import { lessons } from './lessons.ts';
import { Session } from './session.ts';

/** Everything that happens during one scene. */
interface ObservedScene {
  readonly text: string;
  readonly start: Frame;
  /** The frame at which the scene pauses. */
  readonly end: Frame;
  readonly messages: readonly Message[];
  /** The events and their causes, one per line. */
  readonly eventLog: string;
}

async function watch(lesson: Lesson): Promise<ObservedScene[]> {
  const session = new Session({ seed: lesson.seed, steps: [] });
  const player = await LessonPlayer.begin(lesson, session);
  const { recording } = session;
  const cards: ObservedScene[] = [];
  let eventCount = recording.eventIndexAt(lesson.startMs - 1) + 1;
  while (player.scene !== null) {
    const start = session.frame;
    await session.seek(start.atMs + 1_000);
    const messages = new Set<Message>();
    for (let atMs = start.atMs; atMs <= session.positionMs; atMs += 1) {
      for (const message of recording.at(atMs).messages) messages.add(message);
    }
    const eventLog = recording.events.slice(eventCount).map(({ text, why }) => `${text} ${why}`);
    eventCount = recording.events.length;
    const { text } = player.scene;
    cards.push({
      text,
      start,
      end: session.frame,
      messages: [...messages],
      eventLog: eventLog.join('\n'),
    });
    await player.next();
  }
  return cards;
}

const running = ({ servers }: Frame) => servers.filter(({ status }) => status === 'running');
const leader = (frame: Frame) => leaderOf(frame)?.id ?? '';
const groups = (frame: Frame) =>
  partitionsOf(frame).map(({ servers }) => formatList(servers.map(({ id }) => id)));
const votesFor = (frame: Frame, id: string) =>
  running(frame).filter(({ votedFor }) => votedFor === id).length;
const indexOf = ({ entries }: Server, letter: string) =>
  entries.find(({ text }) => text === letter)?.index ?? Number.NaN;
const holders = (frame: Frame, letter: string) =>
  running(frame).filter((one) => indexOf(one, letter) > 0);
const sent = ({ messages }: ObservedScene, kind: Message['kind'], from?: string) =>
  messages.filter((message) => message.kind === kind && message.from === (from ?? message.from));
const count = (messages: readonly Message[], end: 'from' | 'to') =>
  new Set(messages.map((message) => message[end])).size;

function server({ servers }: Frame, id: string): Server {
  const found = servers.find((one) => one.id === id);
  if (found === undefined) throw new Error(`expected the name of a server, got "${id}"`);
  return found;
}

/** Returns the isolated server. */
const isolatedServer = (frame: Frame) => server(frame, groups(frame).at(-1) ?? '');

/** Verifies a claim against the run. `words` are the matches for the claim's `_` wildcards. */
type Check = (seen: ObservedScene, ...words: string[]) => boolean;

/** For general statements about Raft, which claim nothing about this run. */
const explains: Check = () => true;
const leads: Check = ({ start, end }, id) => leader(start) === id && leader(end) === id;
const writes: Check = ({ eventLog }, letter) => eventLog.includes(`A client writes ${letter} to`);
const elects: Check = ({ start, end }) => leader(start) === '' && leader(end) !== '';
const isStopped: Check = ({ end }, id) => server(end, id).status === 'stopped';
const isHealed: Check = ({ end }) => end.cuts.size === 0;

const election: Record<string, Check> = {
  'Five servers have just started, and there is no leader': ({ end }) =>
    running(end).length === 5 && leader(end) === '',
  'Each follower waits for a heartbeat': ({ end }) =>
    running(end).every(({ heardAtMs }) => heardAtMs === null),
  'election timeout is randomized between _ and _ ms': ({ end }, min, max) =>
    end.atMs >= Number(min) && end.atMs <= Number(max),
  'they rarely time out together': ({ end }) =>
    running(end).filter(({ role }) => role === 'candidate').length === 1,
  '_ times out and starts a pre-vote, asking whether the others would elect it': (seen, id) =>
    count(sent(seen, 'ask-pre-vote', id), 'to') === 4,
  'This stops a partitioned server from disrupting the cluster': explains,
  'A majority grants the pre-vote, so the election starts': (seen) =>
    sent(seen, 'ask-vote').length >= 4,
  'in term _': ({ end }, term) => leaderOf(end)?.term === Number(term),
  'Each server votes at most once per term': ({ eventLog }) =>
    !/(n\d) votes for[\s\S]*\1 votes for/.test(eventLog),
  'persists its vote before responding': (seen) => {
    const votes = sent(seen, 'yes').filter(({ rpc }) => rpc?.name === 'RequestVoteResponse');
    return (
      votes.length >= 2 && votes.every(({ from, to }) => server(seen.end, from).votedFor === to)
    );
  },
  '_ has at least 3 of 5 votes, a majority': ({ end }, id) => votesFor(end, id) >= 3,
  'There cannot be a second leader in this term': ({ end }) =>
    running(end).filter(({ role }) => role === 'leader').length === 1,
  'too few votes remain': ({ end }) => 5 - votesFor(end, leader(end)) < 3,
  'It now sends periodic heartbeats': (seen) =>
    count(sent(seen, 'heartbeat', leader(seen.end)), 'to') === 4,
  'the others follow it': ({ end }) => running(end).every((one) => one.leader === leader(end)),
};

const splitVote: Record<string, Check> = {
  '_, the leader, is stopped': (seen, id) =>
    isStopped(seen, id) && running(seen.start).every((one) => one.leader === id),
  'Four servers are left': ({ end }) => running(end).length === 4,
  'A candidate still needs _ votes, a majority of all five': ({ end }, votes) =>
    partitionsOf(end)[0]?.needed === Number(votes),
  'Several followers timed out': ({ start }) =>
    running(start).filter(({ role }) => role === 'candidate').length > 1,
  'Multiple candidates request votes in term _': (seen, term) =>
    count(
      sent(seen, 'ask-vote').filter((message) => message.term === Number(term)),
      'from',
    ) > 1,
  'each server can vote only once': explains,
  'No data is lost': ({ start, end }) =>
    running(start).every(({ id, entries }) => server(end, id).entries.length === entries.length),
  '_ vote for _': ({ start }, votes, id) => votesFor(start, id) === Number(votes),
  '_ votes for _': ({ start }, votes, id) => votesFor(start, id) === Number(votes),
  'No candidate has 3, so this term has no leader': ({ eventLog }) =>
    eventLog.includes('Nobody won term'),
  'Each candidate waits for a new randomized timeout': ({ start, end }) =>
    end.atMs - start.atMs > 50 && leader(end) === '',
  'one candidate times out first and requests votes in term _ before the others': (
    { start, end },
    term,
  ) => {
    const early = running(start).filter((one) => one.term === Number(term));
    return early.length === 1 && early[0]?.id === leader(end);
  },
};

const lostWrite: Record<string, Check> = {
  'A client writes _': writes,
  'The leader, _, replicates it to all followers': (seen, id) =>
    count(sent(seen, 'entries', id), 'to') === 4,
  'until 3 of 5 servers have it': ({ end }) => holders(end, 'A').length >= 3,
  'A is committed': ({ start }) => leaderOf(start)?.value === 'A',
  '_ is partitioned just as it receives B': ({ eventLog }, id) =>
    eventLog.startsWith(`${id} is partitioned`) && eventLog.includes(`writes B to ${id}`),
  'Only _ has B': ({ end }, id) =>
    holders(end, 'B')
      .map((one) => one.id)
      .join() === id,
  'the write is not acknowledged': ({ eventLog }) => eventLog.includes('unknown outcome for B'),
  '_ cannot reach a quorum and steps down': ({ eventLog }, id) =>
    eventLog.includes(`${id} steps down. For 200 ms it has not heard`),
  'The other four receive no heartbeats': ({ eventLog }) => eventLog.includes('no heartbeat for'),
  'They are a majority, so they elect a leader': elects,
  '_ is the new leader': leads,
  'a no-op entry, ⚑, at the index where the old leader has B': ({ end }) => {
    const flag = leaderOf(end)?.entries.findLast(({ kind }) => kind === 'noop');
    return flag?.index === indexOf(isolatedServer(end), 'B');
  },
  'C, which gets the next index': ({ end }) =>
    indexOf(server(end, leader(end)), 'C') === indexOf(isolatedServer(end), 'B') + 1,
  'The partition heals': isHealed,
  '_ follows the new leader': ({ end }, id) => server(end, id).leader === leader(end),
  'B was never committed, so it is overwritten': ({ start, end }) =>
    holders(start, 'B').length === 1 && holders(end, 'B').length === 0,
  'A was committed and survives': ({ end }) => holders(end, 'A').length === 5,
};

const partition: Record<string, Check> = {
  'The network is partitioned: _ and _ on one side, _, _ and _ on the other': ({ end }, ...ids) =>
    groups(end).join() === [formatList(ids.slice(2)), formatList(ids.slice(0, 2).sort())].join(),
  'A client writes _': writes,
  '_ appends it but cannot commit it: only 2 of the required 3 servers have it': ({ end }, id) =>
    holders(end, 'A').length === 2 && indexOf(server(end, id), 'A') > server(end, id).commitIndex,
  '_ has stepped down, because 2 of 5 is not a majority': ({ start }, id) =>
    server(start, id).role === 'follower' && partitionsOf(start)[1]?.votes === 2,
  'The other three have a quorum': ({ end }) => partitionsOf(end)[0]?.isMajority === true,
  'They elect a leader among themselves': (seen) =>
    elects(seen) && groups(seen.end)[0]?.includes(leader(seen.end)) === true,
  '_ leads the majority and commits new writes': (seen, id) =>
    leads(seen, id) && server(seen.end, id).value !== null,
  'If the minority could commit too, the two sides would diverge (split brain)': explains,
  'only one side can have 3 of 5': ({ end }) =>
    partitionsOf(end)[1]?.servers.every(({ value }) => value === null) === true,
  'The partition heals': isHealed,
  'The minority follows the new leader and catches up': ({ end }) =>
    running(end).every((one) => one.leader === leader(end) && one.value === leaderOf(end)?.value),
};

const staleRead: Record<string, Check> = {
  'A client writes _': writes,
  'All servers have it': ({ end }) => holders(end, 'A').length === 5,
  '_, the leader, is paused and partitioned': ({ end }, id) =>
    server(end, id).status === 'paused' && server(end, id).role === 'leader' && end.cuts.size > 0,
  'The others time out and elect a new leader': elects,
  '_ is the new leader, and a client writes B': ({ eventLog }, id) =>
    eventLog.includes(`writes B to ${id}`),
  '_ resumes and still considers itself the leader': ({ end }, id) =>
    server(end, id).status === 'running' && server(end, id).role === 'leader',
  // The read is not rejected until the next scene.
  'A client sends it a read': ({ eventLog }) => !eventLog.includes('the read'),
  'Its value, A, is stale': ({ end }) =>
    running(end)
      .filter(({ role }) => role === 'leader')
      .map(({ value }) => value)
      .sort()
      .join() === 'A,B',
  'before responding, it sends heartbeats': (seen) => {
    const old = running(seen.start).find(({ role, value }) => role === 'leader' && value === 'A');
    return count(sent(seen, 'heartbeat', old?.id ?? ''), 'to') === 4;
  },
  'The others are in a newer term and reject the heartbeats. The leader lease of _': (
    { messages, start },
    id,
  ) => {
    const responses = messages.filter(({ to, rpc }) => to === id && rpc?.name.endsWith('Response'));
    const { term } = server(start, id);
    return (
      responses.length > 0 && responses.every((one) => one.kind === 'mismatch' && one.term > term)
    );
  },
  'lease of _ has expired, so it steps down': ({ eventLog }, id) =>
    eventLog.includes(`${id} steps down. For 200 ms it has not heard`),
  'even before their responses arrive': (seen) =>
    sent(seen, 'mismatch').every(({ arrivesMs }) => arrivesMs > seen.end.atMs),
  'It rejects the read': ({ eventLog }) =>
    eventLog.includes('rejects the read. It could not confirm'),
  'rather than return stale data': explains,
  'The client retries on _, which also sends heartbeats': (seen, id) =>
    leads(seen, id) && count(sent(seen, 'heartbeat', id), 'to') >= 2,
  'A majority confirms its leadership, so it returns _': (seen, letter) =>
    count(sent(seen, 'received'), 'from') >= 2 &&
    seen.eventLog.includes(`${leader(seen.end)} serves the read: ${letter}.`),
};

const snapshot: Record<string, Check> = {
  '_ is stopped': isStopped,
  'Clients write nine values while it is down': ({ eventLog, end }) =>
    eventLog.match(/is committed/g)?.length === 9 && holders(end, 'I').length === 4,
  'A log cannot grow forever': explains,
  'each server periodically snapshots its state, here the latest value': ({ end }) =>
    running(end).every((one) => one.snapshotIndex === indexOf(one, 'I')),
  'discards most of the entries': ({ end }) =>
    running(end).every(({ entries, snapshotIndex }) => entries.length < snapshotIndex / 2),
  'This is log compaction': explains,
  '_ restarts. The entries it needs have been compacted': ({ start, end }, id) =>
    server(end, id).status === 'running' && holders(start, 'A').length === 0,
  'so the leader sends its snapshot': (seen) => sent(seen, 'snapshot', leader(seen.end)).length > 0,
  '_ has installed the snapshot': ({ start }, id) =>
    server(start, id).snapshotIndex === leaderOf(start)?.snapshotIndex,
  'A client writes _, and _ receives that entry as usual': ({ messages }, letter, id) =>
    messages.some(({ kind, to, text }) => kind === 'entries' && to === id && text === letter),
  'It now has the same value as the others': ({ end }) =>
    new Set(running(end).map(({ value }) => value)).size === 1,
};

/** The claims that each lesson makes, with their checks. */
const claims: Record<string, Record<string, Check>> = {
  election,
  'split-vote': splitVote,
  'lost-write': lostWrite,
  partition,
  'old-read': staleRead,
  snapshot,
};

/** Returns a scene's false claims and the clauses that no check covers. */
function problemsOf(seen: ObservedScene, checks: Record<string, Check>): string[] {
  const problems: string[] = [];
  let unchecked = [...seen.text.matchAll(/[^.,:]+/g)];
  for (const [words, check] of Object.entries(checks)) {
    const pattern = new RegExp(words.replace(/[.()]/g, '\\$&').replaceAll('_', '(\\w+)'), 'g');
    for (const found of seen.text.matchAll(pattern)) {
      if (!check(seen, ...found.slice(1))) problems.push(`false claim: ${found[0]}`);
      unchecked = unchecked.filter((clause) => !overlap(clause, found));
    }
  }
  return [...problems, ...unchecked.map(([clause]) => `no check: ${clause.trim()}`)];
}

function overlap(a: RegExpExecArray, b: RegExpExecArray): boolean {
  return a.index < b.index + b[0].length && b.index < a.index + a[0].length;
}

describe.each(lessons)('text of lesson $id', (lesson) => {
  it('matches the simulated run in every clause of every scene', async () => {
    const cards = await watch(lesson);
    expect(cards.flatMap((seen) => problemsOf(seen, claims[lesson.id] ?? {}))).toEqual([]);
  });
});
