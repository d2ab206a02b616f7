import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../../raft/configuration.ts';
import {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  TimeoutNowRequest,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import { DiskImage } from '../../../testing/sim/disk/disk-image.ts';
import {
  appended,
  breaks,
  brokenBy,
  configured,
  entry,
  header,
  keeps,
  members,
  noop,
  type Scenarios,
  voteOf,
} from './checker-fixture.ts';

/** Scenarios that break, or keep, what makes a majority one. */
const scenarios: Scenarios = {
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

  'a commit that rests on what a server told the leader before': breaks(
    'committed-by-answers',
    (fixture) => {
      fixture.elect(2);
      fixture.store('b', entry(3, 1));
      fixture.store('a', entry(3, 1));
      fixture.step('a', { commit: 3 });
    },
  ),

  'a commit by the majority of an older configuration': breaks(
    'committed-by-answers',
    (fixture) => {
      fixture.elect(2);
      const [a, , c] = members.servers;
      if (a === undefined || c === undefined) throw new Error('there are three members');
      fixture.step('a', { servers: new Configuration([a, c]), serversAt: 3, last: 3 });
      for (const id of ['a', 'b']) fixture.store(id, configured(3, 1, [a, c]));
      fixture.acknowledge('b', 1, 3);
      fixture.step('a', { commit: 3 });
    },
  ),

  'an acknowledged entry that is deleted': breaks('acknowledged-is-kept', (fixture) => {
    fixture.elect(3);
    fixture.write('b', { kind: 'delete', min: 3, max: 3 });
  }),

  'a server that says that its log is shorter than what it has acknowledged': breaks(
    'acknowledged-is-kept',
    (fixture) => {
      fixture.elect(3);
      const request = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', request, appended(1, 2));
    },
  ),

  'an entry that was acknowledged to a leader before, and contradicts the next one': keeps(
    (fixture) => {
      fixture.elect(3);
      fixture.nowMs = 200;
      fixture.vote('b', 2, 'c');
      fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
    },
  ),

  'an entry of a term that its server is not in': breaks('entries-of-known-terms', (fixture) => {
    fixture.write('b', { kind: 'store', logs: [entry(1, 1)] });
  }),

  'a server that is said to be removed, and is not': breaks('truthful-changes', (fixture) => {
    fixture.elect(1);
    fixture.checker.changed(fixture.node('a'), { kind: 'remove', id: 'c', index: 1 });
    fixture.step('a', { commit: 1 });
  }),

  'a server that is said to vote, and does': keeps((fixture) => {
    fixture.elect(1);
    fixture.checker.changed(fixture.node('a'), { kind: 'add-voter', id: 'c', index: 1 });
    fixture.step('a', { commit: 1 });
  }),

  'a read that an older heartbeat confirms': breaks('reads-are-confirmed', (fixture) => {
    fixture.elect(1);
    fixture.acknowledge('b', 1);
    fixture.nowMs = 20;
    const question = { number: 1, kind: 'read', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.checker.answered(question, 'ok ');
    fixture.step('a');
  }),

  'a read that a new heartbeat confirms': keeps((fixture) => {
    fixture.elect(1);
    const question = { number: 1, kind: 'read', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.acknowledge('b', 1);
    fixture.checker.answered(question, 'ok ');
  }),

  'a read that is confirmed only in a later term': breaks('reads-are-confirmed', (fixture) => {
    fixture.elect(1);
    fixture.nowMs = 20;
    const question = { number: 1, kind: 'read', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.nowMs = 200;
    for (const id of ['a', 'b']) fixture.vote(id, 2, 'a');
    fixture.step('a', { term: 2 });
    fixture.acknowledge('b', 2);
    fixture.checker.answered(question, 'ok ');
    fixture.step('a');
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

  'a transfer to a server that lacks an entry': breaks('transfer-to-complete-log', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1));
    fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
  }),

  'a transfer to a server that has just lost its disk': keeps((fixture) => {
    fixture.elect(2);
    fixture.node('b').disk.putBack(new DiskImage());
    fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
  }),

  'a transfer to a server that has lost its disk, and never had all': breaks(
    'transfer-to-complete-log',
    (fixture) => {
      fixture.elect(2);
      fixture.store('a', entry(3, 1));
      fixture.node('b').disk.putBack(new DiskImage());
      fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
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

  'two servers that lose their votes at a time': breaks('one-server-at-a-time', (fixture) => {
    fixture.elect(1);
    fixture.store('a', configured(2, 1, members.servers.slice(0, 1)));
  }),

  'a leader that changes the members before it has committed anything': breaks(
    'one-server-at-a-time',
    (fixture) => {
      fixture.elect(1);
      fixture.step('a', { commit: 1 });
      fixture.nowMs = 200;
      for (const id of ['b', 'c']) fixture.vote(id, 2, 'b');
      fixture.step('b', { role: RaftState.Leader, term: 2, last: 1 });
      const servers = members.servers.slice(0, 2);
      fixture.store('b', noop(2, 2), configured(3, 2, servers));
      fixture.step('b', { servers: new Configuration(servers), serversAt: 3, last: 3 });
    },
  ),

  'a leader whose first entry is a command': breaks('terms-begin-with-a-noop', (fixture) => {
    fixture.elect(1);
    fixture.store('b', entry(2, 2));
  }),

  'a snapshot that names the members of a later change': breaks(
    'snapshot-names-its-members',
    (fixture) => {
      fixture.elect(2);
      fixture.step('a', { commit: 2 });
      fixture.step('b');
      fixture.snapshot('b', 2, 1, new Configuration(members.servers.slice(0, 2)));
      fixture.step('b');
    },
  ),

  'a follower that takes its own entry for the one that is committed': breaks(
    'commit-index-matches',
    (fixture) => {
      fixture.elect(2);
      fixture.store('a', entry(3, 1));
      fixture.store('c', entry(3, 1));
      fixture.acknowledge('c', 1, 3);
      fixture.step('a', { commit: 3 });
      fixture.store('b', noop(3, 2));
      fixture.step('b', { commit: 3 });
    },
  ),

  'a command that is acknowledged before it is applied': breaks(
    'answered-after-applied',
    (fixture) => {
      fixture.elect(2);
      fixture.step('a', { commit: 2 });
      fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'applied', 2);
    },
  ),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
