import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { LogType } from '../../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  RequestVoteRequest,
  RequestVoteResponse,
  TimeoutNowRequest,
  TimeoutNowResponse,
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
  snapshotOf,
  state,
  voteOf,
} from './checker-fixture.ts';

/** c begins its term at `begunMs`, and asks for votes at 3,000 ms. The transfer fails at 0 ms. */
function voteAfterFailedTransfer(fixture: CheckerFixture, { begunMs }: { begunMs: number }): void {
  fixture.elect(1);
  const question = { number: 1, kind: 'transfer-to', node: fixture.node('a') };
  fixture.checker.asked(question);
  fixture.checker.answered(question, 'leadership transfer timeout');
  const order = new TimeoutNowRequest({ rpcHeader: header('a') });
  const accepted = new TimeoutNowResponse({ rpcHeader: header('c') });
  fixture.checker.replySent('sim:c', 'sim:a', order, accepted);
  fixture.nowMs = begunMs;
  fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:c') });
  fixture.nowMs = 3000;
  const vote = { term: 2, rpcHeader: header('c'), leadershipTransfer: true };
  fixture.checker.requestSent('sim:c', 'sim:b', new RequestVoteRequest(vote));
}

/** Scenarios that break, or keep, what disks and clients rely on. */
const scenarios: Scenarios = {
  'a transfer that comes true when it has failed': breaks('given-up-transfers-end', (fixture) =>
    voteAfterFailedTransfer(fixture, { begunMs: 1900 }),
  ),

  'a transfer that fails while the disk of its target is slow': keeps((fixture) =>
    voteAfterFailedTransfer(fixture, { begunMs: 0 }),
  ),

  'snapshots without end': breaks('one-snapshot-is-enough', (fixture) => {
    fixture.elect(1);
    for (const index of [10, 20, 30]) fixture.installed('c', index, 1);
  }),

  'snapshots without end while others join': breaks('one-snapshot-is-enough', (fixture) => {
    fixture.elect(1);
    fixture.installed('c', 10, 1);
    const joined = { suffrage: ServerSuffrage.Nonvoter, id: 'd', address: 'sim:d' };
    fixture.store('a', configured(2, 1, [...members.servers, joined]));
    for (const index of [20, 30]) fixture.installed('c', index, 1);
  }),

  'a snapshot for a server that was removed while it got one': keeps((fixture) => {
    fixture.elect(1);
    for (const index of [10, 20]) fixture.installed('c', index, 1);
    fixture.store('a', configured(2, 1, members.servers.slice(0, 2)));
    for (const index of [30, 40]) fixture.installed('c', index, 1);
  }),

  'a snapshot that arrives after its server was removed, and others when it is back': keeps(
    (fixture) => {
      fixture.elect(1);
      const request = snapshotOf(10, 1);
      fixture.checker.requestSent('sim:a', 'sim:c', request);
      fixture.nowMs = 10;
      fixture.store('a', configured(2, 1, members.servers.slice(0, 2)));
      fixture.installed('c', 10, 1, request);
      for (const index of [20, 30]) fixture.installed('c', index, 1);
    },
  ),

  'a snapshot for a server that was not added at first': keeps((fixture) => {
    fixture.elect(1);
    fixture.step('a', { commit: 1 });
    const servers = new Configuration(members.servers.slice(0, 2));
    fixture.store('a', configured(2, 1, servers.servers));
    fixture.step('a', { servers, serversAt: 2 });
    for (const index of [10, 20]) fixture.installed('c', index, 1);
    const question = { number: 1, kind: 'add-voter', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.checker.answered(question, 'the client has hung up');
    for (const index of [30, 40]) fixture.installed('c', index, 1);
  }),

  'snapshots without end while another server is not added': breaks(
    'one-snapshot-is-enough',
    (fixture) => {
      fixture.elect(1);
      for (const index of [10, 20]) fixture.installed('c', index, 1);
      const question = { number: 1, kind: 'add-voter', node: fixture.node('a') };
      fixture.checker.asked(question);
      fixture.checker.answered(question, 'the client has hung up');
      fixture.installed('c', 30, 1);
    },
  ),

  'a snapshot for a server that moved while it got one': keeps((fixture) => {
    fixture.elect(1);
    for (const index of [10, 20]) fixture.installed('c', index, 1);
    const moved = { suffrage: ServerSuffrage.Voter, id: 'c', address: 'sim:elsewhere' };
    fixture.store('a', configured(2, 1, [...members.servers.slice(0, 2), moved]));
    for (const index of [30, 40]) fixture.installed('c', index, 1);
  }),

  'a member that shuts down as if it had been removed': breaks(
    'stops-only-for-cause',
    (fixture) => {
      fixture.elect(1);
      fixture.checker.retired(fixture.node('a'), null);
    },
  ),

  'a commit that only one disk has': breaks('committed-on-quorum', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1));
    fixture.issue('b', { kind: 'store', logs: [entry(3, 1)] });
    fixture.step('a', { commit: 3 });
  }),

  'a commit of an older term by counting': breaks('committed-on-quorum', (fixture) => {
    fixture.elect(2);
    fixture.nowMs = 200;
    for (const id of ['b', 'c']) fixture.vote(id, 2, 'b');
    fixture.step('b', { role: RaftState.Leader, term: 2, commit: 2 });
  }),

  'a vote that is not on the disk': breaks('persist-before-reply', (fixture) => {
    fixture.keys('c', { CurrentTerm: 2 });
    fixture.issue('c', { kind: 'keys', writes: new Map([['LastVoteTerm', 2]]) });
    fixture.checker.replySent('sim:c', 'sim:a', voteOf(2, 'a'), granted(2));
  }),

  'a term that is not on the disk': breaks('persist-before-reply', (fixture) => {
    fixture.checker.replySent(
      'sim:c',
      'sim:a',
      voteOf(2, 'a'),
      new RequestVoteResponse({ term: 2 }),
    );
  }),

  'a request of a term that is not on the disk': breaks('persist-before-reply', (fixture) => {
    fixture.checker.requestSent('sim:c', 'sim:a', voteOf(2, 'c'));
  }),

  'an acknowledged entry that is not on the disk': breaks('persist-before-reply', (fixture) => {
    fixture.elect(2);
    fixture.issue('b', { kind: 'store', logs: [entry(3, 1)] });
    const fields = { term: 1, prevLogEntry: 2, prevLogTerm: 1, entries: [entry(3, 1)] };
    const request = new AppendEntriesRequest({ ...fields, rpcHeader: header('a') });
    fixture.checker.replySent('sim:b', 'sim:a', request, appended(1));
  }),

  'an acknowledged snapshot that is not on the disk': breaks('persist-before-reply', (fixture) => {
    fixture.elect(2);
    const request = new InstallSnapshotRequest({ term: 1, lastLogIndex: 9, lastLogTerm: 1 });
    const reply = new InstallSnapshotResponse({ term: 1, success: true });
    fixture.checker.replySent('sim:b', 'sim:a', request, reply);
  }),

  'an answer after a failed write': breaks('first-failure-is-last', (fixture) => {
    fixture.elect(1);
    fixture.checker.writeFailed('b');
    fixture.step('b');
    fixture.checker.replySent('sim:b', 'sim:a', new AppendEntriesRequest({ term: 1 }), appended(1));
  }),

  'a write after a failed write': breaks('first-failure-is-last', (fixture) => {
    fixture.elect(1);
    fixture.checker.writeFailed('b');
    fixture.step('b');
    fixture.issue('b', { kind: 'store', logs: [entry(2, 1)] });
  }),

  'a committed entry that is cut': breaks('committed-never-cut', (fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 3 });
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
  }),

  'an uncommitted entry that is cut': keeps((fixture) => {
    fixture.elect(3);
    fixture.step('a', { commit: 2 });
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
  }),

  'a head that no snapshot covers': breaks('committed-never-cut', (fixture) => {
    fixture.elect(4);
    fixture.step('a', { commit: 4 });
    fixture.snapshot('b', 2, 1);
    fixture.keys('b', { CurrentTerm: 2 });
    fixture.write('b', { kind: 'delete', min: 1, max: 3 });
  }),

  'a hole between two writes': breaks('log-without-holes', (fixture) => {
    fixture.elect(2);
    fixture.store('b', entry(4, 1));
  }),

  'an old log below a snapshot and its successor': breaks('log-without-holes', (fixture) => {
    fixture.elect(2);
    fixture.snapshot('b', 9, 1);
    fixture.store('b', entry(11, 1));
  }),

  'entries that are kept behind a snapshot of another history': breaks(
    'log-agrees-with-snapshot',
    (fixture) => {
      fixture.elect(4);
      fixture.installed('b', 3, 2);
    },
  ),

  'entries that are kept behind a snapshot of their own history': keeps((fixture) => {
    fixture.elect(4);
    fixture.installed('b', 3, 1);
  }),

  'a read that misses an acknowledged write': breaks('linear-reads', (fixture) => {
    fixture.checker.read(fixture.node('a'), 5, state(4));
  }),

  'a read of what one server has': breaks('linear-reads', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1));
    fixture.checker.read(fixture.node('a'), 0, state(3));
    fixture.step('a');
  }),

  'a read of what a majority has': keeps((fixture) => {
    fixture.elect(3);
    fixture.checker.read(fixture.node('a'), 0, state(3));
    fixture.step('a');
  }),

  'a confirmed leader that was deposed before': breaks('verified-leader', (fixture) => {
    fixture.checker.verified(fixture.node('a'), 3, 4);
  }),

  'a denied command that is committed': breaks('truthful-outcomes', (fixture) => {
    fixture.elect(2);
    fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'not-applied', 0);
    fixture.step('a', { commit: 2 });
  }),

  'an acknowledged command that is not there': breaks('truthful-outcomes', (fixture) => {
    fixture.elect(2);
    fixture.step('a', { commit: 2 });
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2));
    fixture.checker.outcome(fixture.node('a'), utf8('x=9'), 'applied', 2);
    fixture.step('a');
  }),

  'a command committed two times': breaks('truthful-outcomes', (fixture) => {
    fixture.elect(2);
    for (const id of ['a', 'b']) fixture.store(id, entry(3, 1, 'x=2'));
    fixture.step('a', { commit: 3 });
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

  'a node that stops although its disk works': breaks('stops-only-for-cause', (fixture) => {
    fixture.checker.retired(fixture.node('a'), new Error('entry 3 after 5'));
  }),

  'a node that goes on although its log is damaged': breaks('damage-stops-the-node', (fixture) => {
    fixture.elect(2);
    fixture.node('a').disk.noteDamageSeen();
    fixture.nowMs = 100;
    fixture.step('a');
  }),

  'a barrier that is passed too early': breaks('barrier-waits', (fixture) =>
    fixture.checker.passed(fixture.node('a'), 5, state(4)),
  ),

  'a barrier that is passed before it is committed': breaks('barrier-waits', (fixture) => {
    fixture.checker.passed(fixture.node('a'), 0, state(4));
    fixture.step('a');
  }),

  'a barrier that is committed': keeps((fixture) => {
    fixture.elect(2);
    fixture.store('a', { ...entry(3, 1), type: LogType.LogBarrier });
    fixture.store('b', { ...entry(3, 1), type: LogType.LogBarrier });
    fixture.acknowledge('b', 1, 3);
    fixture.checker.passed(fixture.node('a'), 0, state(4));
    fixture.step('a', { commit: 3 });
  }),

  'a node whose disk hangs': breaks('hung-disk-ends-the-node', (fixture) => {
    fixture.hang('b');
    fixture.nowMs = 12_000;
    fixture.step('b');
  }),

  'a question without an answer': breaks('every-future-settles-once', (fixture) => {
    fixture.checker.asked({ number: 1, kind: 'apply', node: fixture.node('a') });
    fixture.checker.ended();
  }),

  'a question to a process that was killed': keeps((fixture) => {
    fixture.checker.asked({ number: 1, kind: 'apply', node: fixture.node('a') });
    fixture.checker.started(fixture.node('a'));
    fixture.checker.ended();
  }),

  'an answer that changes': breaks('every-future-settles-once', (fixture) => {
    const question = { number: 1, kind: 'apply', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.checker.answered(question, 'ok');
    fixture.checker.answered(question, 'ERR_LEADERSHIP_LOST');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
