import { describe, expect, it } from 'vitest';
import { type Lesson, LessonPlayer } from './lesson.ts';
import { lessons } from './lessons.ts';
import { groupsOf, leaderOf, type Message, type Picture, type Server } from './picture.ts';
import { Session } from './session.ts';
import { namesOf } from './story.ts';

/** What a reader sees while one card is shown. */
interface Seen {
  readonly text: string;
  readonly start: Picture;
  /** Where time waits for the reader. */
  readonly end: Picture;
  readonly messages: readonly Message[];
  /** The happenings, a line for each, with their reasons. */
  readonly story: string;
}

async function watch(lesson: Lesson): Promise<Seen[]> {
  const session = new Session({ seed: lesson.seed, steps: [] });
  const player = await LessonPlayer.begin(lesson, session);
  const { recording } = session;
  const cards: Seen[] = [];
  let told = recording.placeAt(lesson.startMs - 1) + 1;
  while (player.scene !== null) {
    const start = session.picture;
    await session.seek(start.atMs + 1_000);
    const messages = new Set<Message>();
    for (let atMs = start.atMs; atMs <= session.shownMs; atMs += 1) {
      for (const message of recording.at(atMs).messages) messages.add(message);
    }
    const story = recording.happenings.slice(told).map(({ text, why }) => `${text} ${why}`);
    told = recording.happenings.length;
    const { text } = player.scene;
    cards.push({
      text,
      start,
      end: session.picture,
      messages: [...messages],
      story: story.join('\n'),
    });
    await player.next();
  }
  return cards;
}

const running = ({ servers }: Picture) => servers.filter(({ life }) => life === 'running');
const leader = (picture: Picture) => leaderOf(picture)?.id ?? '';
const groups = (picture: Picture) =>
  groupsOf(picture).map(({ servers }) => namesOf(servers.map(({ id }) => id)));
const votesFor = (picture: Picture, id: string) =>
  running(picture).filter(({ votedFor }) => votedFor === id).length;
const indexOf = ({ entries }: Server, letter: string) =>
  entries.find(({ text }) => text === letter)?.index ?? Number.NaN;
const holders = (picture: Picture, letter: string) =>
  running(picture).filter((one) => indexOf(one, letter) > 0);
const sent = ({ messages }: Seen, kind: Message['kind'], from?: string) =>
  messages.filter((message) => message.kind === kind && message.from === (from ?? message.from));
const count = (messages: readonly Message[], end: 'from' | 'to') =>
  new Set(messages.map((message) => message[end])).size;

function server({ servers }: Picture, id: string): Server {
  const found = servers.find((one) => one.id === id);
  if (found === undefined) throw new Error(`expected the name of a server, got "${id}"`);
  return found;
}

/** The server that is cut off from all others. */
const loner = (picture: Picture) => server(picture, groups(picture).at(-1) ?? '');

/** Whether the run shows what some words say. It gets what stands in the card for each `_`. */
type Check = (seen: Seen, ...words: string[]) => boolean;

/** For words that explain Raft, and tell nothing of this run. */
const explains: Check = () => true;
const leads: Check = ({ start, end }, id) => leader(start) === id && leader(end) === id;
const writes: Check = ({ story }, letter) => story.includes(`A client gives ${letter} to`);
const elects: Check = ({ start, end }) => leader(start) === '' && leader(end) !== '';
const isStopped: Check = ({ end }, id) => server(end, id).life === 'stopped';
const isWhole: Check = ({ end }) => end.cuts.size === 0;

const election: Record<string, Check> = {
  'Five servers have just started, and nobody leads': ({ end }) =>
    running(end).length === 5 && leader(end) === '',
  'Each one waits to hear a leader': ({ end }) =>
    running(end).every(({ heardAtMs }) => heardAtMs === null),
  'a random time between _ and _ ms': ({ end }, min, max) =>
    end.atMs >= Number(min) && end.atMs <= Number(max),
  'they rarely stop waiting together': ({ end }) =>
    running(end).filter(({ role }) => role === 'candidate').length === 1,
  '_ has waited long enough. It first asks the others': (seen, id) =>
    count(sent(seen, 'ask-pre-vote', id), 'to') === 4,
  'A server that nobody can hear does not get past': explains,
  'A majority would, so the election begins': (seen) => sent(seen, 'ask-vote').length >= 4,
  'It has a number, which is called the term: _': ({ end }, term) =>
    leaderOf(end)?.term === Number(term),
  'In each term a server has one vote': ({ story }) =>
    !/(n\d) votes for[\s\S]*\1 votes for/.test(story),
  'It writes down whom it voted for': (seen) => {
    const votes = sent(seen, 'yes').filter(({ rpc }) => rpc?.name === 'RequestVoteResponse');
    return (
      votes.length >= 2 && votes.every(({ from, to }) => server(seen.end, from).votedFor === to)
    );
  },
  '_ has at least 3 of 5 votes, a majority': ({ end }, id) => votesFor(end, id) >= 3,
  'There cannot be a second leader in this term': ({ end }) =>
    running(end).filter(({ role }) => role === 'leader').length === 1,
  '3 other votes do not exist': ({ end }) => 5 - votesFor(end, leader(end)) < 3,
  'it tells the others many times a second that it leads': (seen) =>
    count(sent(seen, 'heartbeat', leader(seen.end)), 'to') === 4,
  'they follow it': ({ end }) => running(end).every((one) => one.leader === leader(end)),
};

const splitVote: Record<string, Check> = {
  '_, the leader, is stopped': (seen, id) =>
    isStopped(seen, id) && running(seen.start).every((one) => one.leader === id),
  'Four servers are left': ({ end }) => running(end).length === 4,
  'A leader needs the votes of _, for a majority counts all five': ({ end }, votes) =>
    groupsOf(end)[0]?.needed === Number(votes),
  'Several of them stopped waiting': ({ start }) =>
    running(start).filter(({ role }) => role === 'candidate').length > 1,
  'More than one asks for votes in term _': (seen, term) =>
    count(
      sent(seen, 'ask-vote').filter((message) => message.term === Number(term)),
      'from',
    ) > 1,
  'each server has one vote to give': explains,
  'nothing is lost but time': ({ start, end }) =>
    running(start).every(({ id, entries }) => server(end, id).entries.length === entries.length),
  '_ vote for _': ({ start }, votes, id) => votesFor(start, id) === Number(votes),
  '_ votes for _': ({ start }, votes, id) => votesFor(start, id) === Number(votes),
  'Nobody has 3, so this term has no leader': ({ story }) => story.includes('Nobody won term'),
  'Each candidate waits for another random time': ({ start, end }) =>
    end.atMs - start.atMs > 50 && leader(end) === '',
  'one is first, and asks for votes in term _ before the others': ({ start, end }, term) => {
    const early = running(start).filter((one) => one.term === Number(term));
    return early.length === 1 && early[0]?.id === leader(end);
  },
};

const lostWrite: Record<string, Check> = {
  'A client writes _': writes,
  'The leader, _, sends it to all others': (seen, id) =>
    count(sent(seen, 'entries', id), 'to') === 4,
  'until 3 of 5 servers have it': ({ end }) => holders(end, 'A').length >= 3,
  'A is decided': ({ start }) => leaderOf(start)?.value === 'A',
  '_ loses its network in the moment in which it gets B': ({ story }, id) =>
    story.startsWith(`${id} is cut off`) && story.includes(`gives B to ${id}`),
  'Only _ has B': ({ end }, id) =>
    holders(end, 'B')
      .map((one) => one.id)
      .join() === id,
  'the client hears no "done"': ({ story }) => story.includes('cannot say whether B will stay'),
  '_ notices that nobody answers, and stops leading': ({ story }, id) =>
    story.includes(`${id} no longer leads. For 200 ms it has not heard`),
  'The other four hear no leader': ({ story }) => story.includes('nothing from a leader'),
  'They are a majority, so they can elect one': elects,
  '_ leads now': leads,
  'an entry of its own, ⚑, in the place where the old leader has B': ({ end }) => {
    const flag = leaderOf(end)?.entries.findLast(({ kind }) => kind === 'term');
    return flag?.index === indexOf(loner(end), 'B');
  },
  'C, which gets the place after that': ({ end }) =>
    indexOf(server(end, leader(end)), 'C') === indexOf(loner(end), 'B') + 1,
  'The network is mended': isWhole,
  '_ hears the new leader': ({ end }, id) => server(end, id).leader === leader(end),
  'B was never decided, so it has to go': ({ start, end }) =>
    holders(start, 'B').length === 1 && holders(end, 'B').length === 0,
  'A, which was decided, is still there': ({ end }) => holders(end, 'A').length === 5,
};

const partition: Record<string, Check> = {
  'The network breaks in two: _ and _ here, _, _ and _ there': ({ end }, ...ids) =>
    groups(end).join() === [namesOf(ids.slice(2)), namesOf(ids.slice(0, 2).sort())].join(),
  'A client writes _': writes,
  '_ still takes it, but it needs 3 servers to have it, and it reaches 2': ({ end }, id) =>
    holders(end, 'A').length === 2 && indexOf(server(end, id), 'A') > server(end, id).commitIndex,
  '_ has stopped leading, because 2 are no majority': ({ start }, id) =>
    server(start, id).role === 'follower' && groupsOf(start)[1]?.votes === 2,
  'The other three are one': ({ end }) => groupsOf(end)[0]?.isMajority === true,
  'They elect a leader among themselves': (seen) =>
    elects(seen) && groups(seen.end)[0]?.includes(leader(seen.end)) === true,
  '_ leads the three, and what clients write there is decided': (seen, id) =>
    leads(seen, id) && server(seen.end, id).value !== null,
  'If the two could decide as well, the two sides would soon have different letters': explains,
  'only one side can have 3 of 5': ({ end }) =>
    groupsOf(end)[1]?.servers.every(({ value }) => value === null) === true,
  'The network is whole again': isWhole,
  'The two follow the new leader, and take over what was decided': ({ end }) =>
    running(end).every((one) => one.leader === leader(end) && one.value === leaderOf(end)?.value),
};

const oldRead: Record<string, Check> = {
  'A client writes _': writes,
  'All servers have it': ({ end }) => holders(end, 'A').length === 5,
  '_, the leader, goes to sleep, and its network with it': ({ end }, id) =>
    server(end, id).life === 'paused' && server(end, id).role === 'leader' && end.cuts.size > 0,
  'The others hear nothing from it, and elect another leader': elects,
  '_ leads now, and a client writes B there': ({ story }, id) => story.includes(`gives B to ${id}`),
  '_ wakes up and believes that it still leads': ({ end }, id) =>
    server(end, id).life === 'running' && server(end, id).role === 'leader',
  // The next card says that this read is refused.
  'A client asks it for the newest letter': ({ story }) => !story.includes('the read'),
  'It has A, which is old': ({ end }) =>
    running(end)
      .filter(({ role }) => role === 'leader')
      .map(({ value }) => value)
      .sort()
      .join() === 'A,B',
  'before it answers, it asks the others': (seen) => {
    const old = running(seen.start).find(({ role, value }) => role === 'leader' && value === 'A');
    return count(sent(seen, 'heartbeat', old?.id ?? ''), 'to') === 4;
  },
  'Nobody says yes, for the others are in a newer term. _ has': ({ messages, start }, id) => {
    const answers = messages.filter(({ to, rpc }) => to === id && rpc?.name.endsWith('Response'));
    const { term } = server(start, id);
    return answers.length > 0 && answers.every((one) => one.kind === 'mismatch' && one.term > term);
  },
  '_ has heard no majority for too long, so it stops leading': ({ story }, id) =>
    story.includes(`${id} no longer leads. For 200 ms it has not heard`),
  'even before their answers arrive': (seen) =>
    sent(seen, 'mismatch').every(({ arrivesMs }) => arrivesMs > seen.end.atMs),
  'It refuses the read': ({ story }) => story.includes('refuses the read. It must first hear'),
  'better no answer than an old one': explains,
  'The client asks _, which also asks the others': (seen, id) =>
    leads(seen, id) && count(sent(seen, 'heartbeat', id), 'to') >= 2,
  'A majority says yes, so it answers: _': (seen, letter) =>
    count(sent(seen, 'received'), 'from') >= 2 &&
    seen.story.includes(`${leader(seen.end)} answers the read: ${letter}.`),
};

const snapshot: Record<string, Check> = {
  '_ is stopped': isStopped,
  'Clients write nine letters without it': ({ story, end }) =>
    story.match(/is decided/g)?.length === 9 && holders(end, 'I').length === 4,
  'A log cannot grow for ever': explains,
  'each server saves its state, here the newest letter': ({ end }) =>
    running(end).every((one) => one.snapshotIndex === indexOf(one, 'I')),
  'forgets most of the entries': ({ end }) =>
    running(end).every(({ entries, snapshotIndex }) => entries.length < snapshotIndex / 2),
  'This is called a snapshot': explains,
  '_ starts again. It lacks entries that nobody has any more': ({ start, end }, id) =>
    server(end, id).life === 'running' && holders(start, 'A').length === 0,
  'The leader notices, and sends its snapshot': (seen) =>
    sent(seen, 'snapshot', leader(seen.end)).length > 0,
  '_ has taken over the state': ({ start }, id) =>
    server(start, id).snapshotIndex === leaderOf(start)?.snapshotIndex,
  'A client writes _, and _ gets that entry as usual': ({ messages }, letter, id) =>
    messages.some(({ kind, to, text }) => kind === 'entries' && to === id && text === letter),
  'it has the same newest letter as the others': ({ end }) =>
    new Set(running(end).map(({ value }) => value)).size === 1,
};

/** For each lesson, the words of its cards and their checks. */
const claims: Record<string, Record<string, Check>> = {
  election,
  'split-vote': splitVote,
  'lost-write': lostWrite,
  partition,
  'old-read': oldRead,
  snapshot,
};

/** The words of a card that the run contradicts, and the clauses that no check looks at. */
function problemsOf(seen: Seen, checks: Record<string, Check>): string[] {
  const problems: string[] = [];
  let unchecked = [...seen.text.matchAll(/[^.,:]+/g)];
  for (const [words, check] of Object.entries(checks)) {
    const pattern = new RegExp(words.replaceAll('.', '\\.').replaceAll('_', '(\\w+)'), 'g');
    for (const found of seen.text.matchAll(pattern)) {
      if (!check(seen, ...found.slice(1))) problems.push(`not in the run: ${found[0]}`);
      unchecked = unchecked.filter((clause) => !overlap(clause, found));
    }
  }
  return [...problems, ...unchecked.map(([clause]) => `no check: ${clause.trim()}`)];
}

function overlap(a: RegExpExecArray, b: RegExpExecArray): boolean {
  return a.index < b.index + b[0].length && b.index < a.index + a[0].length;
}

describe.each(lessons)('the words of the lesson $id', (lesson) => {
  it('are true of the run while their card is shown, and each clause has a check', async () => {
    const cards = await watch(lesson);
    expect(cards.flatMap((seen) => problemsOf(seen, claims[lesson.id] ?? {}))).toEqual([]);
  });
});
