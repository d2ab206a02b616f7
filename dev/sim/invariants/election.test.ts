import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../../raft/configuration.ts';
import {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  appended,
  ask,
  breaks,
  brokenBy,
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

/** Scenarios that break, or keep, the rules in `testing/sim/invariants/election`. */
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

  'two votes in a term': breaks('one-vote-a-term', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.checker.replySent('sim:c', 'sim:a', voteOf(2, 'a'), granted(2));
    fixture.keys('c', { LastVoteCand: utf8('sim:b') });
    fixture.checker.replySent('sim:c', 'sim:b', voteOf(2, 'b'), granted(2));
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

  'a second vote after a restart': breaks('one-vote-a-term', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.checker.started(fixture.node('c'));
    fixture.keys('c', { LastVoteTerm: 2, LastVoteCand: utf8('sim:b') });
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

  'a pre-vote at which the same contact is rounded the other way': keeps((fixture) => {
    fixture.step('b', { heardAtMs: 499.1 });
    Object.assign(fixture.shown.get('b') ?? {}, { heardAtMs: 500.9 });
    fixture.checker.replySent('sim:b', 'sim:a', preVoteOf(2, 'a'), new RequestPreVoteResponse({}));
  }),

  'a follower that says yes to a leader that is over': breaks(
    'terms-are-never-taken-back',
    (fixture) => {
      fixture.elect(0);
      fixture.nowMs = 200;
      fixture.vote('b', 2, 'c');
      fixture.acknowledge('b', 1);
    },
  ),

  'a follower that says yes to an old leader in its own new term': breaks(
    'terms-are-never-taken-back',
    (fixture) => {
      fixture.elect(1);
      fixture.keys('b', { CurrentTerm: 2 });
      const request = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', request, appended(2));
    },
  ),

  'a follower that says yes to a new leader in its own old term': breaks(
    'terms-are-never-taken-back',
    (fixture) => {
      fixture.elect(1);
      const request = new AppendEntriesRequest({ term: 2, rpcHeader: header('c') });
      fixture.checker.replySent('sim:b', 'sim:c', request, appended(1));
    },
  ),

  'a server that has forgotten its term after a restart': breaks(
    'terms-are-never-taken-back',
    (fixture) => {
      fixture.elect(0);
      fixture.nowMs = 200;
      fixture.vote('b', 2, 'c');
      fixture.checker.started(fixture.node('b'));
      fixture.acknowledge('b', 1);
    },
  ),

  'a server whose disk was put back to an older term': keeps((fixture) => {
    fixture.elect(0);
    const { disk } = fixture.node('b');
    const before = disk.durable.clone();
    fixture.nowMs = 200;
    fixture.vote('b', 2, 'c');
    disk.putBack(before);
    fixture.checker.started(fixture.node('b'));
    fixture.acknowledge('b', 1);
  }),

  'a leader that one vote was enough for': breaks('elected-by-majority', (fixture) => {
    fixture.elect(1);
    fixture.vote('b', 2, 'b');
    fixture.step('b', { role: RaftState.Leader, term: 2, last: 1 });
  }),

  'a leader that nobody answers any more': breaks('leader-keeps-its-lease', (fixture) => {
    fixture.elect(2);
    fixture.nowMs = 3_000;
    fixture.step('a');
    fixture.nowMs = 3_400;
    fixture.step('a');
  }),

  'a leader that nobody answers while it replaces its log by the snapshot of a user': keeps(
    (fixture) => {
      fixture.elect(2);
      fixture.snapshot('a', 9, 1);
      fixture.nowMs = 3_000;
      fixture.step('a');
      fixture.nowMs = 3_400;
      fixture.step('a');
    },
  ),

  'a leader that nobody answers when it has replaced its log by the snapshot of a user': breaks(
    'leader-keeps-its-lease',
    (fixture) => {
      fixture.elect(2);
      fixture.snapshot('a', 9, 1);
      fixture.write('a', { kind: 'delete', min: 1, max: 2 });
      fixture.nowMs = 3_000;
      fixture.step('a');
      fixture.nowMs = 3_400;
      fixture.step('a');
    },
  ),

  'a leader that a quorum answers': keeps((fixture) => {
    fixture.elect(2);
    fixture.nowMs = 3_000;
    fixture.step('a');
    fixture.nowMs = 3_040;
    fixture.acknowledge('b', 1);
    fixture.nowMs = 3_060;
    fixture.step('a');
  }),

  'a leader whose lease ends, is renewed, and has just ended again': keeps((fixture) => {
    fixture.elect(2);
    fixture.nowMs = 52;
    fixture.step('a');
    fixture.nowMs = 55;
    fixture.acknowledge('b', 1);
    fixture.nowMs = 108;
    fixture.step('a');
  }),

  'a pre-vote for a log that could not win': breaks('votes-for-complete-logs', (fixture) => {
    fixture.elect(3);
    const fields = { term: 2, rpcHeader: header('c'), lastLogIndex: 2, lastLogTerm: 1 };
    const answer = new RequestPreVoteResponse({ term: 2, granted: true });
    fixture.checker.replySent('sim:b', 'sim:c', new RequestPreVoteRequest(fields), answer);
  }),

  'a candidate that claims a longer log than it has': breaks(
    'votes-for-complete-logs',
    (fixture) => {
      fixture.elect(3);
      const fields = { term: 2, rpcHeader: header('c'), lastLogIndex: 4, lastLogTerm: 1 };
      fixture.checker.requestSent('sim:c', 'sim:b', new RequestPreVoteRequest(fields));
    },
  ),

  'a vote against a leader that was just heard': breaks('no-vote-against-a-leader', (fixture) => {
    fixture.elect(0);
    fixture.acknowledge('b', 1);
    fixture.nowMs = 40;
    fixture.vote('b', 2, 'c');
  }),

  'a pre-vote against a leader that was just heard': breaks(
    'no-vote-against-a-leader',
    (fixture) => {
      fixture.elect(0);
      fixture.acknowledge('b', 1);
      fixture.nowMs = 40;
      const request = new RequestPreVoteRequest({ term: 2, rpcHeader: header('c') });
      const reply = new RequestPreVoteResponse({ term: 2, granted: true });
      fixture.checker.replySent('sim:b', 'sim:c', request, reply);
    },
  ),

  'a vote against a leader that refuses connections, but was just heard': breaks(
    'no-vote-against-a-leader',
    (fixture) => {
      fixture.elect(0);
      fixture.acknowledge('b', 1);
      fixture.checker.dialRefused('sim:b', 'sim:a');
      fixture.nowMs = 25;
      fixture.vote('b', 2, 'c');
    },
  ),

  'a vote against a leader that refuses connections and was silent': keeps((fixture) => {
    fixture.elect(0);
    fixture.acknowledge('b', 1);
    fixture.checker.dialRefused('sim:b', 'sim:a');
    fixture.nowMs = 40;
    fixture.vote('b', 2, 'c');
  }),

  'an election although the leader was just heard': breaks('campaigns-after-silence', (fixture) => {
    fixture.elect(1);
    fixture.nowMs = 90;
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.step('b', { role: RaftState.Candidate });
    fixture.checker.requestSent('sim:b', 'sim:c', voteOf(2, 'b', 1));
  }),

  'a pre-vote of a follower that has just heard its leader': breaks(
    'campaigns-after-silence',
    (fixture) => {
      fixture.elect(1);
      fixture.nowMs = 90;
      const fields = { term: 2, rpcHeader: header('b'), lastLogIndex: 1, lastLogTerm: 1 };
      fixture.checker.requestSent('sim:b', 'sim:c', new RequestPreVoteRequest(fields));
    },
  ),

  'a server without a vote that starts an election': breaks('only-voters-campaign', (fixture) => {
    fixture.elect(1);
    const others = new Configuration(members.servers.slice(0, 2));
    fixture.snapshot('c', 5, 1, others);
    fixture.step('c', { servers: others, role: RaftState.Candidate });
    const fields = { term: 2, rpcHeader: header('c'), lastLogIndex: 5, lastLogTerm: 1 };
    fixture.checker.requestSent('sim:c', 'sim:b', new RequestPreVoteRequest(fields));
  }),

  'a leader that sends in the name of an older term': breaks(
    'leader-speaks-for-its-term',
    (fixture) => {
      fixture.elect(1);
      fixture.step('a', { role: RaftState.Follower, term: 2 });
      fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest({ term: 1 }));
    },
  ),

  'a leader that sends what is not in its log': breaks('leader-speaks-for-its-term', (fixture) => {
    fixture.elect(2);
    const request = new AppendEntriesRequest({ term: 1, entries: [entry(2, 3)] });
    fixture.checker.requestSent('sim:a', 'sim:b', request);
  }),

  'a short call that ends with a longer one before it': breaks('timeouts-are-kept', (fixture) => {
    const question = ask(fixture, 'apply', 10);
    fixture.nowMs = 300;
    fixture.checker.answered(question, 'ERR_ENQUEUE_TIMEOUT not-applied at 0');
  }),

  'a call that ends when its time is over': keeps((fixture) => {
    const question = ask(fixture, 'apply', 10);
    fixture.nowMs = 11;
    fixture.checker.answered(question, 'ERR_ENQUEUE_TIMEOUT not-applied at 0');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
