import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  appended,
  breaks,
  type CheckerFixture,
  configurationEntry,
  entry,
  findViolation,
  header,
  members,
  noop,
  passes,
  type Scenarios,
  voteRequest,
} from './checker-fixture.ts';

const withoutC = new Configuration(members.servers.slice(0, 2));

const markedReply = new AppendEntriesResponse({
  rpcHeader: { ...header('b'), isNew: true },
  term: 1,
});

/** Elects `a`, which lists `b` as a voter that has had data. Returns the request. */
function listB(fixture: CheckerFixture): AppendEntriesRequest {
  fixture.elect(1);
  const rpcHeader = { ...header('a'), knownServers: utf8('{"voters":["a","b"]}') };
  const request = new AppendEntriesRequest({ rpcHeader, term: 1 });
  fixture.checker.requestSent('sim:a', 'sim:b', request);
  return request;
}

/** Reports `b` as emptied at entry 1. The others commit up to entry 3, and `a` sends `b` that index. */
function emptyB(fixture: CheckerFixture): void {
  fixture.elect(1);
  fixture.step('a', { commit: 1 });
  fixture.checker.emptied(fixture.node('b'));
  fixture.step('b', { isNew: true });
  for (const id of ['a', 'c']) fixture.store(id, noop(2, 1), entry(3, 1));
  fixture.acknowledge('c', 1, 3);
  fixture.step('a', { commit: 3, last: 3 });
  const position = { prevLogEntry: 3, prevLogTerm: 1, leaderCommitIndex: 3 };
  const request = new AppendEntriesRequest({ rpcHeader: header('a'), term: 1, ...position });
  fixture.checker.requestSent('sim:a', 'sim:b', request);
}

/** Elects `a`, which appends the removal of `c`. */
function removeC(fixture: CheckerFixture): void {
  fixture.elect(1);
  fixture.step('a', { commit: 1 });
  fixture.store('a', configurationEntry(2, 1, withoutC.servers));
  fixture.step('a', { servers: withoutC, serversAt: 2, last: 2 });
}

/** Like `removeC`, then commits the removal and advances one second. */
function leadWithoutC(fixture: CheckerFixture): void {
  removeC(fixture);
  fixture.store('b', configurationEntry(2, 1, withoutC.servers));
  fixture.acknowledge('b', 1, 2);
  fixture.step('a', { commit: 2 });
  fixture.nowMs = 1000;
  fixture.acknowledge('b', 1, 2);
  fixture.step('a');
}

/** Elects `a` in term 2, with a gap between its log and the entry that holds its configuration. */
function electAfterGap(fixture: CheckerFixture): void {
  for (const id of ['a', 'b']) fixture.vote(id, 2, 'a');
  for (const id of ['a', 'b']) {
    fixture.snapshot(id, 5, 1);
    fixture.store(id, noop(6, 2));
  }
  fixture.step('a', { role: RaftState.Leader, term: 2, last: 6 });
}

const withoutA = new Configuration(members.servers.filter(({ id }) => id !== 'a'));

/** Recovers the cluster from a, which sends the new cluster ID. Then `id` sends the old one. */
function sendOldClusterID(fixture: CheckerFixture, id: string): void {
  const send = (from: string, clusterID: string): void => {
    const rpcHeader = { ...header(from), clusterID: utf8(clusterID) };
    const beat = new AppendEntriesRequest({ term: 1, rpcHeader: header('c') });
    fixture.checker.replySent(
      `sim:${from}`,
      'sim:c',
      beat,
      new AppendEntriesResponse({ rpcHeader }),
    );
  };
  send('a', 'old');
  fixture.checker.recovering(fixture.node('a'), { index: 1, configuration: members });
  send('a', 'new');
  send(id, 'old');
}

/** Scenarios for the invariants in `testing/sim/invariants/membership`. */
const scenarios: Scenarios = {
  'rejects an intact server that is marked after it was listed': breaks(
    'intact-servers-count',
    (fixture) => {
      fixture.checker.replySent('sim:b', 'sim:a', listB(fixture), markedReply);
    },
  ),

  'rejects a stale reply that makes an intact server look emptied': breaks(
    'intact-servers-count',
    (fixture) => {
      listB(fixture);
      fixture.checker.replyReceived('sim:a', markedReply);
      fixture.step('a', { emptiedVoters: ['b'] });
    },
  ),

  'rejects waitForApplied on an emptied voter that is still catching up': breaks(
    'ready-only-after-readmission',
    (fixture) => {
      emptyB(fixture);
      fixture.store('b', noop(2, 1));
      fixture.checker.waited(fixture.node('b'));
    },
  ),

  'rejects the status of an emptied voter whose last entries are not durable': breaks(
    'ready-only-after-readmission',
    (fixture) => {
      emptyB(fixture);
      fixture.issue('b', { kind: 'store', logs: [noop(2, 1), entry(3, 1)] });
      fixture.step('b', { isNew: false });
    },
  ),

  'rejects an emptied voter that is marked after it has looked ready': breaks(
    'ready-only-after-readmission',
    (fixture) => {
      emptyB(fixture);
      fixture.snapshot('b', 3, 1);
      fixture.checker.waited(fixture.node('b'));
      const beat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
      fixture.checker.replySent('sim:b', 'sim:a', beat, markedReply);
    },
  ),

  'accepts an emptied voter that looks ready once it has caught up': passes((fixture) => {
    emptyB(fixture);
    fixture.store('b', noop(2, 1), entry(3, 1));
    fixture.checker.waited(fixture.node('b'));
    fixture.step('b', { isNew: false });
  }),

  'rejects members with different cluster IDs': breaks('one-cluster-id', (fixture) => {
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

  'accepts the old cluster ID from an emptied server after a recovery': passes((fixture) =>
    sendOldClusterID(fixture, 'b'),
  ),

  'rejects the old cluster ID from the survivor of a recovery': breaks(
    'one-cluster-id',
    (fixture) => sendOldClusterID(fixture, 'a'),
  ),

  'rejects a leader accepting its own heartbeat': breaks('own-requests-rejected', (fixture) => {
    fixture.elect(1);
    const beat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
    fixture.checker.replySent('sim:a', 'sim:a', beat, appended(1));
  }),

  'rejects two concurrent membership changes': breaks(
    'one-uncommitted-configuration',
    (fixture) => {
      fixture.elect(1);
      fixture.step('a', { commit: 1 });
      const change = (index: number) => ({ ...entry(1, 1), index });
      fixture.store('a', change(2));
      fixture.step('a');
      fixture.store('a', change(3));
      fixture.step('a');
    },
  ),

  'rejects promoting an unresponsive server': breaks('new-voters-have-caught-up', (fixture) => {
    leadWithoutC(fixture);
    fixture.store('a', configurationEntry(3, 1, members.servers));
  }),

  'rejects promoting a responsive server that lags far behind': breaks(
    'new-voters-have-caught-up',
    (fixture) => {
      leadWithoutC(fixture);
      fixture.acknowledge('c', 1, 1);
      fixture.store('a', configurationEntry(3, 1, members.servers));
    },
  ),

  'accepts promoting a caught-up server even if the disk write is delayed': passes((fixture) => {
    leadWithoutC(fixture);
    fixture.store('c', configurationEntry(2, 1, withoutC.servers));
    fixture.acknowledge('c', 1, 2);
    fixture.step('a', { servers: members, serversAt: 3, last: 3 });
    fixture.nowMs = 1200;
    fixture.store('a', configurationEntry(3, 1, members.servers));
  }),

  'dates a promotion correctly while another write delays the last index': passes((fixture) => {
    leadWithoutC(fixture);
    fixture.store('c', configurationEntry(2, 1, withoutC.servers));
    fixture.acknowledge('c', 1, 2);
    fixture.step('a', { servers: members, serversAt: 3 });
    fixture.nowMs = 1200;
    fixture.store('a', configurationEntry(3, 1, members.servers));
  }),

  'rejects a candidate using a truncated configuration': breaks(
    'latest-configuration-active',
    (fixture) => {
      fixture.elect(1);
      fixture.keys('b', { CurrentTerm: 2 });
      fixture.step('b', { servers: withoutC });
      fixture.checker.requestSent('sim:b', 'sim:a', voteRequest(2, 'b', 1));
    },
  ),

  'accepts a candidate using its latest configuration': passes((fixture) => {
    fixture.elect(1);
    fixture.nowMs = 200;
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.checker.requestSent('sim:b', 'sim:a', voteRequest(2, 'b', 1));
  }),

  'rejects a leader using its previous configuration': breaks(
    'latest-configuration-active',
    (fixture) => {
      fixture.elect(1);
      fixture.step('a', { commit: 1 });
      fixture.store('a', configurationEntry(2, 1, withoutC.servers));
      fixture.step('a', { last: 2 });
    },
  ),

  'accepts a leader using a configuration that is not yet on disk': passes((fixture) => {
    fixture.elect(1);
    fixture.step('a', { servers: withoutC, serversAt: 2, last: 2 });
  }),

  'rejects a reported removal that did not happen': breaks(
    'acknowledged-changes-committed',
    (fixture) => {
      fixture.elect(1);
      fixture.checker.changed(fixture.node('a'), { kind: 'remove', id: 'c', index: 1 });
      fixture.step('a', { commit: 1 });
    },
  ),

  'accepts a reported addVoter that took effect': passes((fixture) => {
    fixture.elect(1);
    fixture.checker.changed(fixture.node('a'), { kind: 'add-voter', id: 'c', index: 1 });
    fixture.step('a', { commit: 1 });
  }),

  'rejects removing two voters at once': breaks('one-server-at-a-time', (fixture) => {
    fixture.elect(1);
    fixture.store('a', configurationEntry(2, 1, members.servers.slice(0, 1)));
  }),

  'rejects a membership change before the leader has committed in its term': breaks(
    'one-server-at-a-time',
    (fixture) => {
      fixture.elect(1);
      fixture.step('a', { commit: 1 });
      fixture.nowMs = 200;
      for (const id of ['b', 'c']) fixture.vote(id, 2, 'b');
      fixture.step('b', { role: RaftState.Leader, term: 2, last: 1 });
      const servers = members.servers.slice(0, 2);
      fixture.store('b', noop(2, 2), configurationEntry(3, 2, servers));
      fixture.step('b', { servers: new Configuration(servers), serversAt: 3, last: 3 });
    },
  ),

  'accepts removing one voter after a log gap': passes((fixture) => {
    electAfterGap(fixture);
    fixture.acknowledge('b', 2, 6);
    fixture.step('a', { commit: 6 });
    fixture.store('a', configurationEntry(7, 2, withoutC.servers));
    fixture.step('a', { servers: withoutC, serversAt: 7, last: 7 });
  }),

  'rejects removing two voters after a log gap': breaks('one-server-at-a-time', (fixture) => {
    electAfterGap(fixture);
    fixture.acknowledge('b', 2, 6);
    fixture.step('a', { commit: 6 });
    fixture.store('a', configurationEntry(7, 2, members.servers.slice(0, 1)));
  }),

  'rejects a change after a log gap before the leader has committed in its term': breaks(
    'one-server-at-a-time',
    (fixture) => {
      electAfterGap(fixture);
      fixture.store('a', configurationEntry(7, 2, withoutC.servers));
      fixture.step('a', { servers: withoutC, serversAt: 7, last: 7 });
    },
  ),

  'accepts changes by a sole voter whose configuration is only in a snapshot': passes((fixture) => {
    const alone = new Configuration(members.servers.slice(0, 1));
    fixture.snapshot('a', 5, 1, alone);
    fixture.vote('a', 2, 'a');
    fixture.store('a', noop(6, 2));
    fixture.step('a', { role: RaftState.Leader, term: 2, servers: alone, last: 6, commit: 6 });
    fixture.checker.facts.uncheckedVoters.add('b');
    fixture.store('a', configurationEntry(7, 2, withoutC.servers));
    fixture.step('a', { servers: withoutC, serversAt: 7, last: 7, commit: 7 });
    fixture.snapshot('a', 7, 2, withoutC);
    fixture.store('a', configurationEntry(8, 2, withoutC.servers));
    fixture.step('a', { serversAt: 8, last: 8 });
  }),

  'rejects a removed leader that does not step down': breaks(
    'removed-leaders-step-down',
    (fixture) => {
      fixture.elect(1);
      for (const id of ['a', 'b', 'c'])
        fixture.store(id, configurationEntry(2, 1, withoutA.servers));
      for (const id of ['b', 'c']) fixture.acknowledge(id, 1, 2);
      fixture.nowMs = 50;
      fixture.step('a', { servers: withoutA, serversAt: 2, commit: 2 });
      fixture.nowMs = 600;
      fixture.step('a');
    },
  ),

  'rejects keeping a configuration after its entry is truncated': breaks(
    'latest-configuration-active',
    (fixture) => {
      fixture.elect(2);
      fixture.store('c', entry(3, 1));
      fixture.keys('c', { CurrentTerm: 2 });
      fixture.write('c', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
      fixture.step('c', { servers: withoutA });
    },
  ),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
