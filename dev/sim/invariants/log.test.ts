import { expect, it } from 'vitest';
import { Configuration } from '../../../raft/configuration.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  RequestVoteResponse,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  appended,
  breaks,
  type CheckerFixture,
  configurationEntry,
  entry,
  findViolation,
  granted,
  header,
  members,
  noop,
  passes,
  type Scenarios,
  voteRequest,
} from './checker-fixture.ts';

/** `b` receives a heartbeat from `a` and responds 20 ms later, after `first` has run. */
function delayHeartbeat(fixture: CheckerFixture, first: () => void): void {
  const heartbeat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
  fixture.checker.requestArrived('sim:b', heartbeat);
  fixture.nowMs = 20;
  first();
  fixture.checker.replySent('sim:b', 'sim:a', heartbeat, appended(1));
}

/** Scenarios for the invariants in `testing/sim/invariants/log`. */
/** Shrinks the cluster to `a` alone, which then stores the entry that adds `b`, at index 5. */
function addSecondVoter(fixture: CheckerFixture): void {
  const change = (index: number, voters: number): void => {
    const servers = members.servers.slice(0, voters);
    fixture.store('a', configurationEntry(index, 1, servers));
    fixture.step('a', { servers: new Configuration(servers), serversAt: index, last: index });
  };
  fixture.elect(2);
  fixture.step('a', { commit: 2 });
  change(3, 2);
  fixture.store('b', configurationEntry(3, 1, members.servers.slice(0, 2)));
  fixture.acknowledge('b', 1, 3);
  fixture.step('a', { commit: 3 });
  change(4, 1);
  fixture.step('a', { commit: 4 });
  fixture.checker.facts.uncheckedVoters.add('b');
  change(5, 2);
}

const scenarios: Scenarios = {
  'rejects a leader truncating its log': breaks('leader-append-only', (fixture) => {
    fixture.elect(4);
    fixture.issue('a', { kind: 'replace', from: 3, logs: [entry(3, 1)] });
  }),

  'accepts a leader compacting its log': passes((fixture) => {
    fixture.elect(4);
    fixture.step('a', { commit: 4 });
    fixture.snapshot('a', 3, 1);
    fixture.write('a', { kind: 'delete', min: 1, max: 3 });
  }),

  'rejects different entries with the same index and term': breaks('log-matching', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1, 'p=1'));
    fixture.store('b', entry(3, 1, 'p=2'));
  }),

  'rejects matching entries with different predecessors': breaks('log-matching', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1), noop(4, 3));
    fixture.store('b', noop(3, 2), noop(4, 3));
  }),

  'rejects an entry with a lower term than its predecessor': breaks(
    'log-terms-monotonic',
    (fixture) => {
      fixture.elect(2);
      fixture.store('b', noop(3, 3), noop(4, 2));
    },
  ),

  'rejects an entry with a lower term than the preceding snapshot': breaks(
    'log-terms-monotonic',
    (fixture) => {
      fixture.snapshot('b', 3, 2);
      fixture.store('b', noop(4, 1));
    },
  ),

  'rejects a decreasing term': breaks('monotonic', (fixture) => {
    fixture.step('a', { term: 4 });
    fixture.step('a', { term: 3 });
  }),

  'rejects a decreasing commit index': breaks('monotonic', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.step('a', { commit: 2 });
  }),

  'accepts a commit by a leader that is still starting up': passes((fixture) => {
    fixture.elect(2);
    const leader = fixture.node('a');
    fixture.checker.started(leader);
    Object.assign(leader, { raft: null });
    const fields = { term: 1, rpcHeader: header('a'), leaderCommitIndex: 2 };
    fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest(fields));
    fixture.checker.stepped(leader);
  }),

  'rejects a last index below the applied index': breaks('monotonic', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3, applied: 3, last: 2 });
  }),

  'rejects a decreasing persisted term': breaks('monotonic', (fixture) => {
    fixture.keys('a', { CurrentTerm: 4 });
    fixture.keys('a', { CurrentTerm: 3 });
  }),

  'rejects a commit based on acknowledgments of earlier entries': breaks(
    'commit-requires-quorum-acks',
    (fixture) => {
      fixture.elect(2);
      fixture.store('b', entry(3, 1));
      fixture.store('a', entry(3, 1));
      fixture.step('a', { commit: 3 });
    },
  ),

  'rejects a commit by a majority of an outdated configuration': breaks(
    'commit-requires-quorum-acks',
    (fixture) => {
      fixture.elect(2);
      const [a, , c] = members.servers;
      if (a === undefined || c === undefined) throw new Error('expected three members');
      fixture.step('a', { servers: new Configuration([a, c]), serversAt: 3, last: 3 });
      for (const id of ['a', 'b']) fixture.store(id, configurationEntry(3, 1, [a, c]));
      fixture.acknowledge('b', 1, 3);
      fixture.step('a', { commit: 3 });
    },
  ),

  'accepts a commit reached before a configuration change but observed after it': passes(
    (fixture) => {
      fixture.elect(2);
      const [a, , c] = members.servers;
      if (a === undefined || c === undefined) throw new Error('expected three members');
      fixture.step('a', { commit: 2 });
      for (const id of ['a', 'b']) fixture.store(id, entry(3, 1));
      fixture.acknowledge('b', 1, 3);
      fixture.store('a', configurationEntry(4, 1, [a, c]));
      fixture.step('a', { servers: new Configuration([a, c]), serversAt: 4, last: 4 });
      fixture.step('a', { commit: 3 });
    },
  ),

  'rejects a commit that the old voters acknowledged only after a configuration was written':
    breaks('commit-requires-quorum-acks', (fixture) => {
      fixture.elect(2);
      const servers = members.servers.filter(({ id }) => id !== 'b');
      fixture.step('a', { commit: 2 });
      for (const id of ['a', 'b']) fixture.store(id, entry(3, 1));
      fixture.store('a', configurationEntry(4, 1, servers));
      fixture.step('a', { servers: new Configuration(servers), serversAt: 4, last: 4 });
      fixture.acknowledge('b', 1, 3);
      fixture.step('a', { commit: 3 });
    }),

  'accepts a sole voter committing the entry that adds a second voter': passes((fixture) => {
    addSecondVoter(fixture);
    fixture.step('a', { commit: 5 });
  }),

  'accepts a sole voter committing that entry after it has added a third voter': passes(
    (fixture) => {
      addSecondVoter(fixture);
      fixture.store('a', configurationEntry(6, 1, members.servers));
      fixture.step('a', { servers: members, serversAt: 6, last: 6, commit: 5 });
    },
  ),

  'rejects a former sole voter committing a later entry alone': breaks(
    'commit-requires-quorum-acks',
    (fixture) => {
      addSecondVoter(fixture);
      fixture.step('a', { commit: 5 });
      fixture.store('a', entry(6, 1));
      fixture.step('a', { last: 6, commit: 6 });
    },
  ),

  'rejects deleting an acknowledged entry': breaks('acknowledged-entries-retained', (fixture) => {
    fixture.elect(3);
    fixture.write('b', { kind: 'delete', min: 3, max: 3 });
  }),

  'rejects reporting a last index below an acknowledged entry': breaks(
    'acknowledged-entries-retained',
    (fixture) => {
      fixture.elect(3);
      const request = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', request, appended(1, 2));
    },
  ),

  'accepts replacing an acknowledged entry that conflicts with a new leader': passes((fixture) => {
    fixture.elect(3);
    fixture.nowMs = 200;
    fixture.vote('b', 2, 'c');
    fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
  }),

  'rejects storing an entry from a term the server has not reached': breaks(
    'no-future-term-entries',
    (fixture) => {
      fixture.write('b', { kind: 'store', logs: [entry(1, 1)] });
    },
  ),

  'rejects a term whose first entry is a command': breaks('terms-begin-with-a-noop', (fixture) => {
    fixture.elect(1);
    fixture.store('b', entry(2, 2));
  }),

  'rejects a follower committing a conflicting entry': breaks('commit-index-matches', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1));
    fixture.store('c', entry(3, 1));
    fixture.acknowledge('c', 1, 3);
    fixture.step('a', { commit: 3 });
    fixture.store('b', noop(3, 2));
    fixture.step('b', { commit: 3 });
  }),

  'rejects committing an entry that is durable on only one disk': breaks(
    'committed-on-quorum',
    (fixture) => {
      fixture.elect(2);
      fixture.store('a', entry(3, 1));
      fixture.issue('b', { kind: 'store', logs: [entry(3, 1)] });
      fixture.step('a', { commit: 3 });
    },
  ),

  'rejects committing an entry from an older term by counting replicas': breaks(
    'committed-on-quorum',
    (fixture) => {
      fixture.elect(2);
      fixture.nowMs = 200;
      for (const id of ['b', 'c']) fixture.vote(id, 2, 'b');
      fixture.step('b', { role: RaftState.Leader, term: 2, commit: 2 });
    },
  ),

  'rejects granting a vote before persisting it': breaks('persist-before-reply', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2 });
    fixture.issue('c', { kind: 'keys', writes: new Map([['LastVoteTerm', 2]]) });
    fixture.checker.replySent('sim:c', 'sim:a', voteRequest(2, 'a'), granted(2));
  }),

  'rejects a response with an unpersisted term': breaks('persist-before-reply', (fixture) => {
    fixture.checker.replySent(
      'sim:c',
      'sim:a',
      voteRequest(2, 'a'),
      new RequestVoteResponse({ term: 2 }),
    );
  }),

  'rejects a request with an unpersisted term': breaks('persist-before-reply', (fixture) => {
    fixture.checker.requestSent('sim:c', 'sim:a', voteRequest(2, 'c'));
  }),

  'rejects acknowledging an unpersisted entry': breaks('persist-before-reply', (fixture) => {
    fixture.elect(2);
    fixture.issue('b', { kind: 'store', logs: [entry(3, 1)] });
    const fields = { term: 1, prevLogEntry: 2, prevLogTerm: 1, entries: [entry(3, 1)] };
    const request = new AppendEntriesRequest({ ...fields, rpcHeader: header('a') });
    fixture.checker.replySent('sim:b', 'sim:a', request, appended(1));
  }),

  'rejects acknowledging an unpersisted snapshot': breaks('persist-before-reply', (fixture) => {
    fixture.elect(2);
    const request = new InstallSnapshotRequest({ term: 1, lastLogIndex: 9, lastLogTerm: 1 });
    const reply = new InstallSnapshotResponse({ term: 1, success: true });
    fixture.checker.replySent('sim:b', 'sim:a', request, reply);
  }),

  'rejects truncating a committed entry': breaks('committed-never-truncated', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
  }),

  'accepts truncating an uncommitted entry': passes((fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 2 });
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
  }),

  'rejects compacting entries that no snapshot covers': breaks(
    'committed-never-truncated',
    (fixture) => {
      fixture.elect(4);
      fixture.step('a', { commit: 4 });
      fixture.snapshot('b', 2, 1);
      fixture.keys('b', { CurrentTerm: 2 });
      fixture.write('b', { kind: 'delete', min: 1, max: 3 });
    },
  ),

  'rejects a gap between two log writes': breaks('no-log-gaps', (fixture) => {
    fixture.elect(2);
    fixture.store('b', entry(4, 1));
  }),

  'rejects a gap between a snapshot and the next entry': breaks('no-log-gaps', (fixture) => {
    fixture.elect(2);
    fixture.snapshot('b', 9, 1);
    fixture.store('b', entry(11, 1));
  }),

  "rejects a delayed response to the current leader's heartbeat": breaks(
    'heartbeats-do-not-wait',
    (fixture) => {
      fixture.elect(2);
      delayHeartbeat(fixture, () => {});
    },
  ),

  'accepts delaying a heartbeat until its sender is known as leader': passes((fixture) => {
    delayHeartbeat(fixture, () => fixture.elect(2));
  }),

  'accepts delaying a heartbeat when there is a newer leader': passes((fixture) => {
    fixture.elect(2);
    const newer = new AppendEntriesRequest({ term: 2, rpcHeader: header('c') });
    delayHeartbeat(fixture, () => fixture.checker.requestArrived('sim:b', newer));
  }),

  'rejects a request that exceeds maxAppendEntries': breaks('requests-have-limits', (fixture) => {
    fixture.elect(2);
    const entries = Array.from({ length: 65 }, (_, at) => entry(at + 3, 1));
    const fields = { term: 1, rpcHeader: header('a'), prevLogEntry: 2, prevLogTerm: 1, entries };
    fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest(fields));
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
