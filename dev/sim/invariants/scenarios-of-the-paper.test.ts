import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../../raft/configuration.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  appended,
  breaks,
  brokenBy,
  type CheckerFixture,
  configured,
  entry,
  granted,
  header,
  keeps,
  members,
  noop,
  type Scenarios,
  state,
  voteOf,
} from './checker-fixture.ts';

const preVoteOf = (term: number, id: string) =>
  new RequestPreVoteRequest({ term, rpcHeader: header(id) });

const withoutC = new Configuration(members.servers.slice(0, 2));

/** `a` leads, and has removed `c`. */
function removeC(fixture: CheckerFixture): void {
  fixture.elect(1);
  fixture.step('a', { commit: 1 });
  fixture.store('a', configured(2, 1, withoutC.servers));
  fixture.step('a', { servers: withoutC, serversAt: 2, last: 2 });
}

/** The same a second later, when the removal is committed. */
function leadWithoutC(fixture: CheckerFixture): void {
  removeC(fixture);
  fixture.store('b', configured(2, 1, withoutC.servers));
  fixture.acknowledge('b', 1, 2);
  fixture.step('a', { commit: 2 });
  fixture.nowMs = 1000;
  fixture.acknowledge('b', 1, 2);
  fixture.step('a');
}

/** Scenarios that break, or keep, the properties of figure 3. */
const scenarios: Scenarios = {
  'a healthy election and commit': keeps((fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2));
    fixture.step('a', { applied: 3 });
    fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'applied', 2);
    fixture.step('a');
    fixture.checker.ended();
  }),

  'two leaders in a term': breaks('election-safety', (fixture) => {
    fixture.elect(1);
    fixture.step('b', { role: RaftState.Leader, term: 1 });
  }),

  'two members that name two clusters': breaks('one-cluster-id', (fixture) => {
    for (const id of ['a', 'b']) {
      const rpcHeader = { ...header(id), clusterID: utf8(`the one of ${id}`) };
      const beat = new AppendEntriesRequest({ term: 1, rpcHeader: header('c') });
      fixture.checker.replySent(
        `sim:${id}`,
        'sim:c',
        beat,
        new AppendEntriesResponse({ rpcHeader }),
      );
    }
  }),

  'two votes in a term': breaks('one-vote-a-term', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.checker.replySent('sim:c', 'sim:a', voteOf(2, 'a'), granted(2));
    fixture.keys('c', { LastVoteCand: utf8('sim:b') });
    fixture.checker.replySent('sim:c', 'sim:b', voteOf(2, 'b'), granted(2));
  }),

  'a leader that follows its own heartbeat': breaks('own-requests-are-refused', (fixture) => {
    fixture.elect(1);
    const beat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
    fixture.checker.replySent('sim:a', 'sim:a', beat, appended(1));
  }),

  'a leader that cuts its log': breaks('leader-append-only', (fixture) => {
    fixture.elect(4);
    fixture.issue('a', { kind: 'replace', from: 3, logs: [entry(3, 1)] });
  }),

  'a leader that forgets a head': keeps((fixture) => {
    fixture.elect(4);
    fixture.step('a', { commit: 4 });
    fixture.snapshot('a', 3, 1);
    fixture.write('a', { kind: 'delete', min: 1, max: 3 });
  }),

  'one index and term, two contents': breaks('log-matching', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1, 'p=1'));
    fixture.store('b', entry(3, 1, 'p=2'));
  }),

  'one index and term, two pasts': breaks('log-matching', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1), noop(4, 3));
    fixture.store('b', noop(3, 2), noop(4, 3));
  }),

  'an entry of an older term than the one before it': breaks('terms-never-fall', (fixture) => {
    fixture.elect(2);
    fixture.store('b', noop(3, 3), noop(4, 2));
  }),

  'an entry of an older term than the snapshot before it': breaks('terms-never-fall', (fixture) => {
    fixture.snapshot('b', 3, 2);
    fixture.store('b', noop(4, 1));
  }),

  'a leader without a committed entry': breaks('leader-completeness', (fixture) => {
    fixture.elect(2);
    for (const id of ['a', 'b']) fixture.store(id, entry(3, 1));
    fixture.acknowledge('b', 1, 3);
    fixture.step('a', { commit: 3 });
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2 });
    fixture.step('c', { role: RaftState.Leader, term: 2, last: 2 });
  }),

  'a leader that learns of its votes when a later one has committed': keeps((fixture) => {
    fixture.elect(2);
    fixture.nowMs = 200;
    for (const id of ['a', 'c']) fixture.vote(id, 2, 'a');
    for (const id of ['b', 'c']) {
      fixture.vote(id, 3, 'b');
      fixture.store(id, noop(3, 3));
    }
    fixture.acknowledge('c', 3, 3, 'b');
    fixture.step('b', { role: RaftState.Leader, term: 3, commit: 3 });
    fixture.step('a', { role: RaftState.Leader, term: 2 });
  }),

  'two commands at an index': breaks('state-machine-safety', (fixture) => {
    fixture.checker.applied(fixture.node('a'), entry(2, 1, 'p=1'), state(2, 1));
    fixture.checker.applied(fixture.node('b'), entry(2, 1, 'p=2'), state(2, 1));
  }),

  'a log that grows, and no snapshot': breaks('snapshots-keep-coming', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2));
    fixture.step('a', { applied: 3, last: 10_000 });
    fixture.nowMs += 370_000;
    fixture.step('a');
  }),

  'a snapshot that saw a later write': breaks('snapshot-equals-replay', (fixture) => {
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2, 1, 7));
    fixture.checker.restored(fixture.node('b'), state(2, 1, 8));
  }),

  'a term that goes back': breaks('monotonic', (fixture) => {
    fixture.step('a', { term: 4 });
    fixture.step('a', { term: 3 });
  }),

  'a commit index that goes back': breaks('monotonic', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.step('a', { commit: 2 });
  }),

  'a commit of a leader that still starts': keeps((fixture) => {
    fixture.elect(2);
    const leader = fixture.node('a');
    fixture.checker.started(leader);
    Object.assign(leader, { raft: null });
    const fields = { term: 1, rpcHeader: header('a'), leaderCommitIndex: 2 };
    fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest(fields));
    fixture.checker.stepped(leader);
  }),

  'a log that ends below what was applied': breaks('monotonic', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3, applied: 3, last: 2 });
  }),

  'a term on disk that goes back': breaks('monotonic', (fixture) => {
    fixture.keys('a', { CurrentTerm: 4 });
    fixture.keys('a', { CurrentTerm: 3 });
  }),

  'a command applied twice': breaks('state-ordering', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    for (const index of [2, 3, 3]) {
      fixture.checker.applied(fixture.node('a'), entry(index, 1), state(index));
    }
  }),

  'a command left out': breaks('state-ordering', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.checker.applied(fixture.node('a'), entry(3, 1), state(3));
    fixture.step('a');
  }),

  'a command applied before it is committed': breaks('state-ordering', (fixture) => {
    fixture.elect(3);
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2));
    fixture.step('a');
  }),

  'a snapshot of a state that nobody came to': breaks('snapshot-equals-replay', (fixture) => {
    fixture.checker.restored(fixture.node('b'), state(2));
  }),

  'a state that a user offered': keeps((fixture) => {
    fixture.checker.offered(state(9));
    fixture.checker.restored(fixture.node('b'), state(9));
  }),

  'a second vote after a restart': breaks('one-vote-a-term', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.checker.started(fixture.node('c'));
    fixture.keys('c', { LastVoteTerm: 2, LastVoteCand: utf8('sim:b') });
  }),

  'two changes of the membership at a time': breaks('one-uncommitted-configuration', (fixture) => {
    fixture.elect(1);
    fixture.step('a', { commit: 1 });
    const change = (index: number) => ({ ...entry(1, 1), index });
    fixture.store('a', change(2));
    fixture.step('a');
    fixture.store('a', change(3));
    fixture.step('a');
  }),

  'a vote for a server that does not answer': breaks('new-voters-have-caught-up', (fixture) => {
    leadWithoutC(fixture);
    fixture.store('a', configured(3, 1, members.servers));
  }),

  'a vote for a server that answers, and lacks what was committed long ago': breaks(
    'new-voters-have-caught-up',
    (fixture) => {
      leadWithoutC(fixture);
      fixture.acknowledge('c', 1, 1);
      fixture.store('a', configured(3, 1, members.servers));
    },
  ),

  'a vote for a server that has caught up, though the disk writes it late': keeps((fixture) => {
    leadWithoutC(fixture);
    fixture.store('c', configured(2, 1, withoutC.servers));
    fixture.acknowledge('c', 1, 2);
    fixture.step('a', { servers: members, serversAt: 3, last: 3 });
    fixture.nowMs = 1200;
    fixture.store('a', configured(3, 1, members.servers));
  }),

  'a change that waits though none is under way': breaks('changes-do-not-wait', (fixture) => {
    fixture.elect(1);
    fixture.step('a', { commit: 1 });
    const question = { number: 1, kind: 'remove', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.step('a');
    fixture.checker.answered(question, 'ERR_ENQUEUE_TIMEOUT');
  }),

  'a candidate that goes by a configuration that was cut': breaks(
    'newest-configuration-in-force',
    (fixture) => {
      fixture.elect(1);
      fixture.keys('b', { CurrentTerm: 2 });
      fixture.step('b', { servers: withoutC });
      fixture.checker.requestSent('sim:b', 'sim:a', voteOf(2, 'b', 1));
    },
  ),

  'a candidate that goes by its newest configuration': keeps((fixture) => {
    fixture.elect(1);
    fixture.nowMs = 200;
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.checker.requestSent('sim:b', 'sim:a', voteOf(2, 'b', 1));
  }),

  'a leader that goes by the configuration before its newest': breaks(
    'newest-configuration-in-force',
    (fixture) => {
      fixture.elect(1);
      fixture.step('a', { commit: 1 });
      fixture.store('a', configured(2, 1, withoutC.servers));
      fixture.step('a', { last: 2 });
    },
  ),

  'a leader whose newest configuration waits for its disk': keeps((fixture) => {
    fixture.elect(1);
    fixture.step('a', { servers: withoutC, serversAt: 2, last: 2 });
  }),

  'a pre-vote that is taken for a word of the leader': breaks(
    'pre-vote-is-no-contact',
    (fixture) => {
      fixture.step('b');
      Object.assign(fixture.shown.get('b') ?? {}, { heardAtMs: 500 });
      fixture.checker.replySent(
        'sim:b',
        'sim:a',
        preVoteOf(2, 'a'),
        new RequestPreVoteResponse({}),
      );
    },
  ),

  'a pre-vote after the last word of the leader, and one after the own leadership': keeps(
    (fixture) => {
      fixture.elect(1);
      fixture.step('b');
      Object.assign(fixture.shown.get('b') ?? {}, { heardAtMs: 500 });
      const beat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', beat, appended(1));
      fixture.step('a', { role: RaftState.Follower, heardAtMs: 600 });
      const answer = new RequestPreVoteResponse({});
      for (const id of ['a', 'b']) {
        fixture.checker.replySent(`sim:${id}`, 'sim:c', preVoteOf(2, 'c'), answer);
      }
    },
  ),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
