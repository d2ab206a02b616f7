import type { Action } from './action.ts';
import { formatList } from './events.ts';
import { type Frame, leaderOf, type Name, type Server } from './frame.ts';
import type { Lesson } from './lesson.ts';

/** By this time the cluster has a stable leader. */
const SETTLED_MS = 900;

function nameOfLeader(frame: Frame): Name {
  return leaderOf(frame)?.id ?? 'n1';
}

function serverOf({ servers }: Frame, id: Name): Server | undefined {
  return servers.find((server) => server.id === id);
}

function others({ servers }: Frame, ...ids: readonly Name[]): Name[] {
  return servers
    .filter(({ id, status }) => status !== 'absent' && !ids.includes(id))
    .map(({ id }) => id);
}

function candidates({ servers }: Frame): readonly Server[] {
  return servers.filter(({ role }) => role === 'candidate');
}

/** Whether the server has the letter's entry and knows that it is committed. */
function hasCommitted(server: Server | undefined, letter: string): boolean {
  const entry = server?.entries.find(({ text }) => text === letter);
  return entry !== undefined && entry.index <= (server?.commitIndex ?? 0);
}

/** Returns the highest term among running servers. */
function electionTerm({ servers }: Frame): number {
  return Math.max(...servers.filter(({ status }) => status === 'running').map(({ term }) => term));
}

/** Returns the votes cast in the highest term. */
function votesIn(frame: Frame): readonly Name[] {
  const term = electionTerm(frame);
  return frame.servers.flatMap((server) =>
    server.status === 'running' && server.term === term && server.votedFor ? [server.votedFor] : [],
  );
}

/** Formats the tally: `2 votes for n1 and 2 votes for n3`. */
function formatTally(frame: Frame): string {
  const votes = votesIn(frame);
  const each = [...new Set(votes)].map((candidate) => {
    const count = votes.filter((name) => name === candidate).length;
    return `${count} ${count === 1 ? 'vote' : 'votes'} for ${candidate}`;
  });
  return formatList(each);
}

function hasNewLeader(frame: Frame, before: Name): boolean {
  const leader = leaderOf(frame);
  return leader !== null && leader.id !== before;
}

const election: Lesson = {
  id: 'election',
  title: 'Leader election',
  question: 'How do five equal servers agree on a leader?',
  seed: 1,
  startMs: 20,
  scenes: [
    () => ({
      text:
        'Five servers have just started, and there is no leader. Each follower waits for a ' +
        'heartbeat. The election timeout is randomized between 200 and 400 ms, so they rarely ' +
        'time out together.',
      until: (now) => candidates(now).length > 0,
    }),
    (now) => ({
      text:
        `${candidates(now)[0]?.id} times out and starts a pre-vote, asking whether the others ` +
        'would elect it. This stops a partitioned server from disrupting the cluster.',
      until: (later) => later.servers.some(({ term }) => term > 1),
    }),
    (now) => ({
      text:
        'A majority grants the pre-vote, so the election starts in term ' +
        `${Math.max(...now.servers.map(({ term }) => term))}. Each server votes at most once ` +
        'per term, and persists its vote before responding.',
      until: (later) => leaderOf(later) !== null,
    }),
    (now) => ({
      text:
        `${nameOfLeader(now)} has at least 3 of 5 votes, a majority. There cannot be a second ` +
        'leader in this term: too few votes remain. It now sends periodic heartbeats, and the ' +
        'others follow it.',
      until: (later) => {
        const leader = nameOfLeader(later);
        return later.servers.every(
          ({ id, status, leader: followed }) =>
            status === 'absent' || id === leader || followed === leader,
        );
      },
    }),
  ],
};

const splitVote: Lesson = {
  id: 'split-vote',
  title: 'Split vote',
  question: 'What if two servers become candidates at the same time?',
  seed: 2,
  startMs: SETTLED_MS,
  scenes: [
    (now) => ({
      text:
        `${nameOfLeader(now)}, the leader, is stopped. Four servers are left. A candidate still ` +
        'needs 3 votes, a majority of all five.',
      actions: [{ do: 'stop', server: nameOfLeader(now) }],
      until: (later) => electionTerm(later) > electionTerm(now),
    }),
    (now) => ({
      text:
        'Several followers timed out almost simultaneously. Multiple candidates request votes ' +
        `in term ${electionTerm(now)}, and each server can vote only once.`,
      until: (later) => votesIn(later).length === 4,
    }),
    (now) => ({
      text:
        `${formatTally(now)}. No candidate has 3, so this term has no leader. No data is lost. ` +
        'Each candidate waits for a new randomized timeout before retrying.',
      until: (later) => electionTerm(later) > electionTerm(now),
    }),
    (now) => ({
      text:
        'This time one candidate times out first and requests votes in term ' +
        `${electionTerm(now)} before the others do.`,
      until: (later) => leaderOf(later) !== null,
    }),
  ],
};

const uncommitted: Lesson = {
  id: 'lost-write',
  title: 'Log conflict',
  question: 'What happens to an uncommitted entry when the leader changes?',
  isAboutLogs: true,
  seed: 4,
  startMs: SETTLED_MS,
  scenes: [
    (now) => ({
      text:
        `A client writes A. The leader, ${nameOfLeader(now)}, replicates it to all followers ` +
        'and waits until 3 of 5 servers have it on disk.',
      actions: [{ do: 'write', server: null }],
      until: (later) => hasCommitted(leaderOf(later) ?? undefined, 'A'),
    }),
    (now) => {
      const leader = nameOfLeader(now);
      return {
        text:
          `A is committed. Now ${leader} is partitioned just as it receives B. Only ${leader} ` +
          `has B, so the write is not acknowledged. ${leader} cannot reach a quorum and steps ` +
          'down.',
        actions: [
          { do: 'part', servers: [leader] },
          { do: 'write', server: leader },
        ],
        until: (later) => serverOf(later, leader)?.role !== 'leader',
      };
    },
    (_now, first) => ({
      text: 'The other four receive no heartbeats. They are a majority, so they elect a leader.',
      until: (later) => hasNewLeader(later, nameOfLeader(first)),
    }),
    (now) => ({
      text:
        `${nameOfLeader(now)} is the new leader. It starts its term with a no-op entry, ⚑, at ` +
        'the index where the old leader has B. A client writes C, which gets the next index.',
      actions: [{ do: 'write', server: null }],
      until: (later) => hasCommitted(leaderOf(later) ?? undefined, 'C'),
    }),
    (_now, first) => ({
      text:
        `The partition heals. ${nameOfLeader(first)} follows the new leader. B was never ` +
        'committed, so it is overwritten. A was committed and survives.',
      actions: [{ do: 'heal' }],
      until: (later) => hasCommitted(serverOf(later, nameOfLeader(first)), 'C'),
    }),
  ],
};

const partition: Lesson = {
  id: 'partition',
  title: 'Network partition',
  question: 'Why can only the majority make progress?',
  seed: 9,
  startMs: SETTLED_MS,
  scenes: [
    (now) => {
      const leader = nameOfLeader(now);
      const [follower = '', ...rest] = others(now, leader);
      return {
        text:
          `The network is partitioned: ${leader} and ${follower} on one side, ${formatList(rest)} on ` +
          `the other. A client writes A. ${leader} appends it but cannot commit it: only 2 of ` +
          'the required 3 servers have it.',
        actions: [
          { do: 'clients-on' },
          { do: 'part', servers: [leader, follower] },
          { do: 'write', server: leader },
        ],
        until: (later) => serverOf(later, leader)?.role !== 'leader',
      };
    },
    (_now, first) => ({
      text:
        `${nameOfLeader(first)} has stepped down, because 2 of 5 is not a majority. The other ` +
        'three have a quorum. They elect a leader among themselves.',
      until: (later) => hasNewLeader(later, nameOfLeader(first)),
    }),
    (now) => ({
      text:
        `${nameOfLeader(now)} leads the majority and commits new writes. If the minority could ` +
        'commit too, the two sides would diverge (split brain). But only one side can have 3 of ' +
        '5 servers.',
      until: (later) => {
        const leader = leaderOf(later);
        const letters = leader?.entries.filter(
          ({ kind, term, index }) =>
            kind === 'letter' && term === leader.term && index <= leader.commitIndex,
        );
        return (letters?.length ?? 0) >= 2;
      },
    }),
    () => ({
      text: 'The partition heals. The minority follows the new leader and catches up.',
      actions: [{ do: 'clients-off' }, { do: 'heal' }],
      until: (later) => {
        const last = Math.max(...later.servers.map(({ commitIndex }) => commitIndex));
        return later.servers.every(
          ({ status, commitIndex }) => status === 'absent' || commitIndex === last,
        );
      },
    }),
  ],
};

const staleRead: Lesson = {
  id: 'old-read',
  title: 'Stale read',
  question: 'Can a deposed leader serve a stale read?',
  seed: 4,
  startMs: SETTLED_MS,
  scenes: [
    () => ({
      text: 'A client writes A. All servers have it.',
      actions: [{ do: 'write', server: null }],
      until: (later) => later.servers.filter(({ value }) => value === 'A').length === 5,
    }),
    (now) => ({
      text:
        `${nameOfLeader(now)}, the leader, is paused and partitioned. The others time out and ` +
        'elect a new leader.',
      actions: [
        { do: 'pause', server: nameOfLeader(now) },
        { do: 'part', servers: [nameOfLeader(now)] },
      ],
      until: (later) => leaderOf(later) !== null,
    }),
    (now) => ({
      text: `${nameOfLeader(now)} is the new leader, and a client writes B.`,
      actions: [{ do: 'write', server: null }],
      until: (later) => leaderOf(later)?.value === 'B',
    }),
    (_now, first) => {
      const old = nameOfLeader(first);
      return {
        text:
          `${old} resumes and still considers itself the leader. A client sends it a read. Its ` +
          'value, A, is stale. But before responding, it sends heartbeats to confirm its ' +
          'leadership.',
        actions: [{ do: 'resume', server: old }, { do: 'heal' }, { do: 'read', server: old }],
        until: ({ messages }) => messages.some(({ kind, to }) => kind === 'mismatch' && to === old),
      };
    },
    (_now, first) => ({
      text:
        'The others are in a newer term and reject the heartbeats. The leader lease of ' +
        `${nameOfLeader(first)} has expired, so it steps down even before their responses ` +
        'arrive. It rejects the read rather than return stale data.',
      until: (later) => serverOf(later, nameOfLeader(first))?.role !== 'leader',
    }),
    (now) => ({
      text:
        `The client retries on ${nameOfLeader(now)}, which also sends heartbeats. A majority ` +
        'confirms its leadership, so it returns B.',
      actions: [{ do: 'read', server: nameOfLeader(now) }],
      until: (_later, event) => event === 'read-completed',
    }),
  ],
};

const writes: readonly Action[] = Array.from({ length: 9 }, () => ({ do: 'write', server: null }));

const laggingFollower: Lesson = {
  id: 'snapshot',
  title: 'Snapshots',
  question: 'What if a follower needs entries that have been compacted?',
  isAboutLogs: true,
  seed: 5,
  startMs: SETTLED_MS,
  scenes: [
    (now) => {
      const [lagging = ''] = others(now, nameOfLeader(now));
      return {
        text: `${lagging} is stopped. Clients write nine values while it is down.`,
        actions: [{ do: 'stop', server: lagging }, ...writes],
        everyMs: 20,
        until: (later) => others(later, lagging).every((id) => serverOf(later, id)?.value === 'I'),
      };
    },
    (now, first) => {
      const [lagging = ''] = others(first, nameOfLeader(first));
      return {
        text:
          'A log cannot grow forever, so each server periodically snapshots its state, here the ' +
          'latest value, and discards most of the entries that the snapshot covers. This is log ' +
          'compaction.',
        actions: others(now, lagging).map((server) => ({ do: 'snapshot', server }) as const),
        until: (later) =>
          others(later, lagging).every((id) => (serverOf(later, id)?.entries[0]?.index ?? 0) > 3),
      };
    },
    (_now, first) => {
      const [lagging = ''] = others(first, nameOfLeader(first));
      return {
        text:
          `${lagging} restarts. The entries it needs have been compacted, so the leader sends its ` +
          'snapshot instead.',
        actions: [{ do: 'start', server: lagging }],
        until: (later) => (serverOf(later, lagging)?.snapshotIndex ?? 0) > 0,
      };
    },
    (_now, first) => {
      const [lagging = ''] = others(first, nameOfLeader(first));
      return {
        text:
          `${lagging} has installed the snapshot. A client writes J, and ${lagging} receives that ` +
          'entry as usual. It now has the same value as the others.',
        actions: [{ do: 'write', server: null }],
        until: (later) => others(later).every((id) => serverOf(later, id)?.value === 'J'),
      };
    },
  ],
};

/** All lessons, in recommended order. */
export const lessons: readonly Lesson[] = [
  election,
  splitVote,
  uncommitted,
  partition,
  staleRead,
  laggingFollower,
];
