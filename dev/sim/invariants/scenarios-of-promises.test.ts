import { expect, it } from 'vitest';
import { Configuration } from '../../../raft/configuration.ts';
import {
  AppendEntriesRequest,
  RequestVoteRequest,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../../raft/ports/messages.ts';
import { SimDirectory, SimFile } from '../../../testing/sim/disk/file-tree.ts';
import {
  appended,
  breaks,
  brokenBy,
  type CheckerFixture,
  configured,
  entry,
  header,
  keeps,
  members,
  noop,
  type Scenarios,
  state,
} from './checker-fixture.ts';

const withoutA = new Configuration(members.servers.filter(({ id }) => id !== 'a'));

/** A client asks `a` for something. */
function ask(fixture: CheckerFixture, kind: string, timeoutMs = 0) {
  const question = { number: 1, kind, node: fixture.node('a'), timeoutMs };
  fixture.checker.asked(question);
  return question;
}

/** `b` answers a heartbeat of `a` 20 ms after it has arrived, when it has done `first`. */
function beat(fixture: CheckerFixture, first: () => void): void {
  const heartbeat = new AppendEntriesRequest({ term: 1, rpcHeader: header('a') });
  fixture.checker.requestArrived('sim:b', heartbeat);
  fixture.nowMs = 20;
  first();
  fixture.checker.replySent('sim:b', 'sim:a', heartbeat, appended(1));
}

/** `a` writes snapshots and deletes none; the metadata of the first `damaged` ones changes. */
function hoard(fixture: CheckerFixture, count: number, damaged = 0): void {
  const { files } = fixture.node('a').disk;
  const snapshots = new SimDirectory();
  const data = new SimDirectory();
  files.directory('').change(['data', data]);
  data.change(['snapshots', snapshots]);
  for (let index = 1; index <= count; index += 1) {
    const snapshot = new SimDirectory();
    const meta = new SimFile();
    snapshot.change(['meta.json', meta]);
    meta.isRotten = index <= damaged;
    snapshots.change([`1-${index}-1`, snapshot]);
    fixture.checker.snapshotAppeared('a');
  }
}

/** Scenarios that break, or keep, what is promised to callers and operators. */
const scenarios: Scenarios = {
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

  'a caller that gives up and is not heard': breaks('given-up-calls-end', (fixture) => {
    fixture.checker.gaveUp(ask(fixture, 'read'));
    fixture.step('a');
  }),

  'a heartbeat that waits while entries are written': breaks(
    'heartbeats-do-not-wait',
    (fixture) => {
      fixture.elect(2);
      beat(fixture, () => {});
    },
  ),

  'a heartbeat that waits until its sender is known': keeps((fixture) => {
    beat(fixture, () => fixture.elect(2));
  }),

  'a heartbeat that waits while there is a newer leader': keeps((fixture) => {
    fixture.elect(2);
    const newer = new AppendEntriesRequest({ term: 2, rpcHeader: header('c') });
    beat(fixture, () => fixture.checker.requestArrived('sim:b', newer));
  }),

  'a restore that comes true when it has failed': breaks(
    'given-up-restores-are-not-done',
    (fixture) => {
      fixture.checker.offered(state(200));
      fixture.checker.answered(ask(fixture, 'restore'), 'ERR_ENQUEUE_TIMEOUT');
      fixture.checker.restored(fixture.node('a'), state(200));
    },
  ),

  'an entry behind the order to take over': breaks('no-writes-during-a-transfer', (fixture) => {
    fixture.elect(2);
    ask(fixture, 'transfer');
    const request = new TimeoutNowRequest({ rpcHeader: header('a') });
    fixture.checker.requestSent('sim:a', 'sim:b', request);
    fixture.store('a', entry(3, 1));
    fixture.step('a');
  }),

  'a second election in the name of a transfer': breaks('one-election-a-transfer', (fixture) => {
    fixture.elect(1);
    const order = new TimeoutNowRequest({ rpcHeader: header('a') });
    fixture.checker.requestSent('sim:a', 'sim:b', order);
    fixture.checker.replySent('sim:b', 'sim:a', order, new TimeoutNowResponse());
    for (const term of [2, 3]) {
      fixture.keys('b', { CurrentTerm: term });
      const fields = { term, rpcHeader: header('b'), leadershipTransfer: true };
      fixture.checker.requestSent('sim:b', 'sim:c', new RequestVoteRequest(fields));
    }
  }),

  'snapshots that nobody removes': breaks('old-snapshots-are-removed', (fixture) =>
    hoard(fixture, 4),
  ),

  'snapshots of which one is new, and one is coming': keeps((fixture) => hoard(fixture, 3)),

  'snapshots beside two with damaged metadata': keeps((fixture) => hoard(fixture, 5, 2)),

  'a leader that stays when it was removed': breaks('removed-leaders-step-down', (fixture) => {
    fixture.elect(1);
    for (const id of ['a', 'b', 'c']) fixture.store(id, configured(2, 1, withoutA.servers));
    for (const id of ['b', 'c']) fixture.acknowledge(id, 1, 2);
    fixture.nowMs = 50;
    fixture.step('a', { servers: withoutA, serversAt: 2, commit: 2 });
    fixture.nowMs = 600;
    fixture.step('a');
  }),

  'more entries at once than are allowed': breaks('requests-have-limits', (fixture) => {
    fixture.elect(2);
    const entries = Array.from({ length: 65 }, (_, at) => entry(at + 3, 1));
    const fields = { term: 1, rpcHeader: header('a'), prevLogEntry: 2, prevLogTerm: 1, entries };
    fixture.checker.requestSent('sim:a', 'sim:b', new AppendEntriesRequest(fields));
  }),

  'a snapshot with the term of another entry': breaks(
    'snapshot-names-its-last-entry',
    (fixture) => {
      fixture.elect(3);
      fixture.step('a', { commit: 3 });
      fixture.snapshot('b', 3, 2);
    },
  ),

  'a snapshot in the middle of a batch': breaks('one-call-of-the-fsm', (fixture) =>
    fixture.checker.overlapped(fixture.node('a'), 'snapshot()', 'applyBatch()'),
  ),

  'a configuration that outlives its entry': breaks('newest-configuration-in-force', (fixture) => {
    fixture.elect(2);
    fixture.store('c', entry(3, 1));
    fixture.keys('c', { CurrentTerm: 2 });
    fixture.write('c', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
    fixture.step('c', { servers: withoutA });
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
