import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../../raft/configuration.ts';
import {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteResponse,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import { DiskImage } from '../../../testing/sim/disk/disk-image.ts';
import {
  appended,
  breaks,
  type CheckerFixture,
  clientRequest,
  configurationEntry,
  entry,
  findViolation,
  granted,
  header,
  members,
  noop,
  passes,
  type Scenarios,
  state,
  voteRequest,
} from './checker-fixture.ts';

const preVoteRequest = (term: number, id: string) =>
  new RequestPreVoteRequest({ term, rpcHeader: header(id) });

const withEntry = () =>
  new AppendEntriesRequest({ term: 1, rpcHeader: header('a'), entries: [entry(1, 1)] });

/** `b` responds to a pre-vote in the event that advances its last contact. */
function preVoteAfterContact({ reported, checker }: CheckerFixture, lastContactMs: number): void {
  Object.assign(reported.get('b') ?? {}, { lastContactMs });
  checker.replySent('sim:b', 'sim:a', preVoteRequest(2, 'a'), new RequestPreVoteResponse({}));
}

/** `b` hears from its leader `a`, acknowledges at the address of `c`, and campaigns soon after. */
function campaignWithSharedAddress(fixture: CheckerFixture, before = () => {}): void {
  fixture.elect(1);
  const heartbeat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
  fixture.checker.replySent('sim:b', 'sim:c', heartbeat, appended(1));
  before();
  fixture.nowMs = 90;
  const fields = { term: 2, rpcHeader: header('b'), lastLogIndex: 1, lastLogTerm: 1 };
  fixture.checker.requestSent('sim:b', 'sim:c', new RequestPreVoteRequest(fields));
}

/** `b` hears from its leader `a`, refuses `candidate` its vote in `term`, and soon votes for `c`. */
function voteAfterRefusing(fixture: CheckerFixture, candidate: string, term: number): void {
  fixture.elect(0);
  fixture.acknowledge('b', 1);
  fixture.keys('b', { CurrentTerm: term });
  const refusal = new RequestVoteResponse({ term, granted: false });
  fixture.checker.replySent('sim:b', `sim:${candidate}`, voteRequest(term, candidate, 0), refusal);
  fixture.nowMs = 40;
  fixture.vote('b', 3, 'c');
}

/** `c` is removed at index 3, emptied, and receives the log up to `lastIndex` again. */
function rejoinEmpty(fixture: CheckerFixture, lastIndex: number): void {
  const remaining = members.servers.slice(0, 2);
  const removal = configurationEntry(3, 1, remaining);
  fixture.elect(2);
  fixture.step('a', { commit: 2 });
  for (const id of ['a', 'b']) fixture.store(id, removal);
  fixture.acknowledge('b', 1, 3);
  fixture.step('a', { servers: new Configuration(remaining), serversAt: 3, last: 3, commit: 3 });
  fixture.node('c').disk.rollBack(new DiskImage());
  fixture.checker.started(fixture.node('c'));
  const log = [entry(1, 1), entry(2, 1), removal, configurationEntry(4, 1, members.servers)];
  fixture.store('c', ...log.slice(0, lastIndex));
  const servers = lastIndex === 3 ? new Configuration(remaining) : members;
  fixture.step('c', { servers, last: lastIndex });
}

/** `c` asks `b` for a pre-vote, long after it last heard from a leader. */
function campaign(fixture: CheckerFixture, lastLogIndex: number): void {
  fixture.nowMs = 1000;
  const fields = { term: 2, rpcHeader: header('c'), lastLogIndex, lastLogTerm: 1 };
  fixture.checker.requestSent('sim:c', 'sim:b', new RequestPreVoteRequest(fields));
}

/** Scenarios for the invariants in `testing/sim/invariants/election`. */
const scenarios: Scenarios = {
  'accepts a normal election and commit': passes((fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2));
    fixture.step('a', { applied: 3 });
    fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'applied', 2);
    fixture.step('a');
    fixture.checker.ended();
  }),

  'rejects two leaders in one term': breaks('election-safety', (fixture) => {
    fixture.elect(1);
    fixture.step('b', { role: RaftState.Leader, term: 1 });
  }),

  'rejects two votes in one term': breaks('one-vote-per-term', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.checker.replySent('sim:c', 'sim:a', voteRequest(2, 'a'), granted(2));
    fixture.keys('c', { LastVoteCand: utf8('sim:b') });
    fixture.checker.replySent('sim:c', 'sim:b', voteRequest(2, 'b'), granted(2));
  }),

  'rejects a leader that lacks a committed entry': breaks('leader-completeness', (fixture) => {
    fixture.elect(2);
    for (const id of ['a', 'b']) fixture.store(id, entry(3, 1));
    fixture.acknowledge('b', 1, 3);
    fixture.step('a', { commit: 3 });
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2 });
    fixture.step('c', { role: RaftState.Leader, term: 2, last: 2 });
  }),

  'accepts a leader whose votes arrive after a newer leader has committed': passes((fixture) => {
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

  'rejects a second vote in one term after a restart': breaks('one-vote-per-term', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.checker.started(fixture.node('c'));
    fixture.keys('c', { LastVoteTerm: 2, LastVoteCand: utf8('sim:b') });
  }),

  'rejects a second vote from a server that was removed and emptied': breaks(
    'one-vote-per-term',
    (fixture) => {
      fixture.keys('c', { LastVoteTerm: 2, LastVoteCand: utf8('sim:c') });
      rejoinEmpty(fixture, 4);
      fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:b') });
    },
  ),

  'rejects a second vote from a voter that was emptied': breaks('one-vote-per-term', (fixture) => {
    fixture.elect(2);
    fixture.step('a', { commit: 2 });
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:a') });
    fixture.node('c').disk.rollBack(new DiskImage());
    fixture.checker.started(fixture.node('c'));
    fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:b') });
  }),

  'rejects counting a pre-vote as leader contact': breaks(
    'pre-vote-preserves-last-contact',
    (fixture) => {
      fixture.step('b');
      preVoteAfterContact(fixture, 500);
    },
  ),

  'accepts the contact from entries that wait for disk space': passes((fixture) => {
    fixture.step('b');
    fixture.checker.requestArrived('sim:b', withEntry());
    preVoteAfterContact(fixture, 500);
  }),

  'rejects a second contact while the same entries wait': breaks(
    'pre-vote-preserves-last-contact',
    (fixture) => {
      fixture.step('b');
      fixture.checker.requestArrived('sim:b', withEntry());
      preVoteAfterContact(fixture, 500);
      fixture.step('b');
      preVoteAfterContact(fixture, 600);
    },
  ),

  'rejects a contact after the entries were declined': breaks(
    'pre-vote-preserves-last-contact',
    (fixture) => {
      const request = withEntry();
      fixture.step('b');
      fixture.checker.requestArrived('sim:b', request);
      fixture.checker.errorSent('sim:b', request);
      preVoteAfterContact(fixture, 500);
    },
  ),

  'accepts a pre-vote after a heartbeat or step-down updated the last contact': passes(
    (fixture) => {
      fixture.elect(1);
      fixture.step('b');
      Object.assign(fixture.reported.get('b') ?? {}, { lastContactMs: 500 });
      const heartbeat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', heartbeat, appended(1));
      fixture.step('a', { role: RaftState.Follower, lastContactMs: 600 });
      const response = new RequestPreVoteResponse({});
      for (const id of ['a', 'b']) {
        fixture.checker.replySent(`sim:${id}`, 'sim:c', preVoteRequest(2, 'c'), response);
      }
    },
  ),

  'accepts a pre-vote after a foreign leader updated the last contact': passes((fixture) => {
    fixture.step('b');
    Object.assign(fixture.reported.get('b') ?? {}, { lastContactMs: 500, leader: 'far:stranger' });
    const response = new RequestPreVoteResponse({});
    fixture.checker.replySent('sim:b', 'sim:a', preVoteRequest(2, 'a'), response);
  }),

  'accepts a rounding difference in the last contact during a pre-vote': passes((fixture) => {
    fixture.step('b', { lastContactMs: 499.1 });
    Object.assign(fixture.reported.get('b') ?? {}, { lastContactMs: 500.9 });
    fixture.checker.replySent(
      'sim:b',
      'sim:a',
      preVoteRequest(2, 'a'),
      new RequestPreVoteResponse({}),
    );
  }),

  'rejects acknowledging a deposed leader': breaks('message-terms-monotonic', (fixture) => {
    fixture.elect(0);
    fixture.nowMs = 200;
    fixture.vote('b', 2, 'c');
    fixture.acknowledge('b', 1);
  }),

  'rejects a successful response with a newer term than the request': breaks(
    'message-terms-monotonic',
    (fixture) => {
      fixture.elect(1);
      fixture.keys('b', { CurrentTerm: 2 });
      const request = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', request, appended(2));
    },
  ),

  'rejects a successful response with an older term than the request': breaks(
    'message-terms-monotonic',
    (fixture) => {
      fixture.elect(1);
      const request = new AppendEntriesRequest({ term: 2, rpcHeader: header('c') });
      fixture.checker.replySent('sim:b', 'sim:c', request, appended(1));
    },
  ),

  'rejects a server that forgets its term on restart': breaks(
    'message-terms-monotonic',
    (fixture) => {
      fixture.elect(0);
      fixture.nowMs = 200;
      fixture.vote('b', 2, 'c');
      fixture.checker.started(fixture.node('b'));
      fixture.acknowledge('b', 1);
    },
  ),

  'accepts an older term after a disk rollback': passes((fixture) => {
    fixture.elect(0);
    const { disk } = fixture.node('b');
    const before = disk.durable.clone();
    fixture.nowMs = 200;
    fixture.vote('b', 2, 'c');
    disk.rollBack(before);
    fixture.checker.started(fixture.node('b'));
    fixture.acknowledge('b', 1);
  }),

  'rejects a leader elected by one vote of three': breaks('elected-by-majority', (fixture) => {
    fixture.elect(1);
    fixture.vote('b', 2, 'b');
    fixture.step('b', { role: RaftState.Leader, term: 2, last: 1 });
  }),

  'rejects a leader that outlasts its lease': breaks('leader-lease-enforced', (fixture) => {
    fixture.elect(2);
    fixture.nowMs = 3_000;
    fixture.step('a');
    fixture.nowMs = 3_400;
    fixture.step('a');
  }),

  'accepts an expired lease while the leader restores a user snapshot': passes((fixture) => {
    fixture.elect(2);
    fixture.snapshot('a', 9, 1);
    fixture.nowMs = 3_000;
    fixture.step('a');
    fixture.nowMs = 3_400;
    fixture.step('a');
  }),

  'rejects an expired lease after the leader has restored a user snapshot': breaks(
    'leader-lease-enforced',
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

  'accepts a leader in contact with a quorum': passes((fixture) => {
    fixture.elect(2);
    fixture.nowMs = 3_000;
    fixture.step('a');
    fixture.nowMs = 3_040;
    fixture.acknowledge('b', 1);
    fixture.nowMs = 3_060;
    fixture.step('a');
  }),

  'accepts two brief lease expiries separated by a renewal': passes((fixture) => {
    fixture.elect(2);
    fixture.nowMs = 52;
    fixture.step('a');
    fixture.nowMs = 55;
    fixture.acknowledge('b', 1);
    fixture.nowMs = 108;
    fixture.step('a');
  }),

  'rejects granting a pre-vote to an outdated log': breaks('election-restriction', (fixture) => {
    fixture.elect(3);
    const fields = { term: 2, rpcHeader: header('c'), lastLogIndex: 2, lastLogTerm: 1 };
    const response = new RequestPreVoteResponse({ term: 2, granted: true });
    fixture.checker.replySent('sim:b', 'sim:c', new RequestPreVoteRequest(fields), response);
  }),

  'rejects a candidate that overstates its last index': breaks(
    'election-restriction',
    (fixture) => {
      fixture.elect(3);
      const fields = { term: 2, rpcHeader: header('c'), lastLogIndex: 4, lastLogTerm: 1 };
      fixture.checker.requestSent('sim:c', 'sim:b', new RequestPreVoteRequest(fields));
    },
  ),

  'rejects granting a vote soon after leader contact': breaks('leader-stickiness', (fixture) => {
    fixture.elect(0);
    fixture.acknowledge('b', 1);
    fixture.nowMs = 40;
    fixture.vote('b', 2, 'c');
  }),

  'rejects granting a pre-vote soon after leader contact': breaks(
    'leader-stickiness',
    (fixture) => {
      fixture.elect(0);
      fixture.acknowledge('b', 1);
      fixture.nowMs = 40;
      const request = new RequestPreVoteRequest({ term: 2, rpcHeader: header('c') });
      const reply = new RequestPreVoteResponse({ term: 2, granted: true });
      fixture.checker.replySent('sim:b', 'sim:c', request, reply);
    },
  ),

  'rejects granting a vote right after leader contact, even if the leader refuses connections':
    breaks('leader-stickiness', (fixture) => {
      fixture.elect(0);
      fixture.acknowledge('b', 1);
      fixture.checker.dialRefused('sim:b', 'sim:a');
      fixture.nowMs = 25;
      fixture.vote('b', 2, 'c');
    }),

  'accepts an early vote after the leader campaigns again and is refused': passes((fixture) => {
    voteAfterRefusing(fixture, 'a', 2);
  }),

  'rejects an early vote after refusing another candidate': breaks(
    'leader-stickiness',
    (fixture) => {
      voteAfterRefusing(fixture, 'c', 2);
    },
  ),

  "rejects an early vote after refusing the leader's delayed request": breaks(
    'leader-stickiness',
    (fixture) => {
      voteAfterRefusing(fixture, 'a', 1);
    },
  ),

  'accepts a vote after one heartbeat timeout, despite rounding': passes((fixture) => {
    fixture.elect(0);
    fixture.acknowledge('b', 1);
    fixture.nowMs = 99.999_999_999_95;
    fixture.vote('b', 2, 'c');
  }),

  'accepts an early vote if the leader is silent and refuses connections': passes((fixture) => {
    fixture.elect(0);
    fixture.acknowledge('b', 1);
    fixture.checker.dialRefused('sim:b', 'sim:a');
    fixture.nowMs = 40;
    fixture.vote('b', 2, 'c');
  }),

  'rejects starting an election soon after leader contact': breaks(
    'no-premature-campaign',
    (fixture) => {
      fixture.elect(1);
      fixture.nowMs = 90;
      fixture.keys('b', { CurrentTerm: 2 });
      fixture.step('b', { role: RaftState.Candidate });
      fixture.checker.requestSent('sim:b', 'sim:c', voteRequest(2, 'b', 1));
    },
  ),

  'rejects requesting a pre-vote soon after leader contact': breaks(
    'no-premature-campaign',
    (fixture) => {
      fixture.elect(1);
      fixture.nowMs = 90;
      const fields = { term: 2, rpcHeader: header('b'), lastLogIndex: 1, lastLogTerm: 1 };
      fixture.checker.requestSent('sim:b', 'sim:c', new RequestPreVoteRequest(fields));
    },
  ),

  "rejects an early pre-vote if the leader advertises another server's address": breaks(
    'no-premature-campaign',
    (fixture) => campaignWithSharedAddress(fixture),
  ),

  'accepts an early pre-vote if that leader refuses connections': passes((fixture) => {
    campaignWithSharedAddress(fixture, () => fixture.checker.dialRefused('sim:b', 'sim:a'));
  }),

  'rejects an election started by a non-voter': breaks('only-voters-campaign', (fixture) => {
    fixture.elect(1);
    const others = new Configuration(members.servers.slice(0, 2));
    fixture.snapshot('c', 5, 1, others);
    fixture.step('c', { servers: others, role: RaftState.Candidate });
    const fields = { term: 2, rpcHeader: header('c'), lastLogIndex: 5, lastLogTerm: 1 };
    fixture.checker.requestSent('sim:c', 'sim:b', new RequestPreVoteRequest(fields));
  }),

  'rejects an emptied server campaigning from an old configuration': breaks(
    'no-campaign-while-replaying',
    (fixture) => {
      rejoinEmpty(fixture, 2);
      campaign(fixture, 2);
    },
  ),

  'rejects a restarted server campaigning when it has replayed only up to its removal': breaks(
    'no-campaign-while-replaying',
    (fixture) => {
      rejoinEmpty(fixture, 3);
      fixture.node('c').disk.crash('kill');
      fixture.checker.started(fixture.node('c'));
      campaign(fixture, 3);
    },
  ),

  'accepts an emptied server campaigning once it has been added again': passes((fixture) => {
    rejoinEmpty(fixture, 4);
    campaign(fixture, 4);
  }),

  'rejects AppendEntries sent for an older term': breaks('leader-sends-current-log', (fixture) => {
    fixture.elect(1);
    fixture.step('a', { role: RaftState.Follower, term: 2 });
    fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest({ term: 1 }));
  }),

  'rejects a leader sending an entry that is not in its log': breaks(
    'leader-sends-current-log',
    (fixture) => {
      fixture.elect(2);
      const request = new AppendEntriesRequest({ term: 1, entries: [entry(2, 3)] });
      fixture.checker.requestSent('sim:a', 'sim:b', request);
    },
  ),

  'rejects a call that times out long after its deadline': breaks(
    'timeouts-enforced',
    (fixture) => {
      const question = clientRequest(fixture, 'apply', 10);
      fixture.nowMs = 300;
      fixture.checker.completed(question, 'ERR_ENQUEUE_TIMEOUT not-applied at 0');
    },
  ),

  'accepts a call that times out at its deadline': passes((fixture) => {
    const question = clientRequest(fixture, 'apply', 10);
    fixture.nowMs = 11;
    fixture.checker.completed(question, 'ERR_ENQUEUE_TIMEOUT not-applied at 0');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
