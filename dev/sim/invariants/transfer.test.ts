import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import {
  RequestVoteRequest,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../../raft/ports/messages.ts';
import { DiskImage } from '../../../testing/sim/disk/disk-image.ts';
import {
  breaks,
  type CheckerFixture,
  clientRequest,
  entry,
  findViolation,
  header,
  noop,
  passes,
  type Scenarios,
} from './checker-fixture.ts';

/** The transfer fails at 0 ms. `c` starts its term at `begunMs` and requests votes at 3,000 ms. */
function voteAfterFailedTransfer(fixture: CheckerFixture, { begunMs }: { begunMs: number }): void {
  fixture.elect(1);
  const question = { number: 1, kind: 'transfer-to', node: fixture.node('a') };
  fixture.checker.asked(question);
  fixture.checker.completed(question, 'leadership transfer timeout');
  const timeoutNow = new TimeoutNowRequest({ rpcHeader: header('a') });
  const accepted = new TimeoutNowResponse({ rpcHeader: header('c') });
  fixture.checker.replySent('sim:c', 'sim:a', timeoutNow, accepted);
  fixture.nowMs = begunMs;
  fixture.keys('c', { CurrentTerm: 2, LastVoteTerm: 2, LastVoteCand: utf8('sim:c') });
  fixture.nowMs = 3000;
  const vote = { term: 2, rpcHeader: header('c'), leadershipTransfer: true };
  fixture.checker.requestSent('sim:c', 'sim:b', new RequestVoteRequest(vote));
}

/** Scenarios for the invariants in `testing/sim/invariants/transfer`. */
const scenarios: Scenarios = {
  'rejects a transfer to a server that lacks an entry': breaks(
    'transfer-target-up-to-date',
    (fixture) => {
      fixture.elect(2);
      fixture.store('a', entry(3, 1));
      fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
    },
  ),

  'accepts a transfer to a caught-up server that has just lost its disk': passes((fixture) => {
    fixture.elect(2);
    fixture.node('b').disk.rollBack(new DiskImage());
    fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
  }),

  'accepts a transfer to a caught-up server that has lost its disk and crashed again': passes(
    (fixture) => {
      fixture.elect(2);
      fixture.node('b').disk.rollBack(new DiskImage());
      fixture.node('b').disk.crash('kill');
      fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
    },
  ),

  'accepts a transfer to a caught-up server whose entries a newer leader replaced': passes(
    (fixture) => {
      fixture.elect(2);
      for (const id of ['a', 'b']) fixture.store(id, entry(3, 1));
      fixture.acknowledge('b', 1, 3);
      fixture.keys('b', { CurrentTerm: 2 });
      fixture.write('b', { kind: 'replace', from: 3, logs: [noop(3, 2)] });
      fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
    },
  ),

  'rejects a transfer to a server that lost its disk and had never caught up': breaks(
    'transfer-target-up-to-date',
    (fixture) => {
      fixture.elect(2);
      fixture.store('a', entry(3, 1));
      fixture.node('b').disk.rollBack(new DiskImage());
      fixture.checker.requestSent('sim:a', 'sim:b', new TimeoutNowRequest());
    },
  ),

  'rejects a transfer that takes effect after reporting failure': breaks(
    'no-election-after-transfer',
    (fixture) => voteAfterFailedTransfer(fixture, { begunMs: 1900 }),
  ),

  "accepts a late election after a failed transfer if the target's disk is slow": passes(
    (fixture) => voteAfterFailedTransfer(fixture, { begunMs: 0 }),
  ),

  'rejects appending an entry after sending TimeoutNow': breaks(
    'no-writes-during-a-transfer',
    (fixture) => {
      fixture.elect(2);
      clientRequest(fixture, 'transfer');
      const request = new TimeoutNowRequest({ rpcHeader: header('a') });
      fixture.checker.requestSent('sim:a', 'sim:b', request);
      fixture.store('a', entry(3, 1));
      fixture.step('a');
    },
  ),

  'rejects a second election for one leadership transfer': breaks(
    'one-election-per-transfer',
    (fixture) => {
      fixture.elect(1);
      const timeoutNow = new TimeoutNowRequest({ rpcHeader: header('a') });
      fixture.checker.requestSent('sim:a', 'sim:b', timeoutNow);
      fixture.checker.replySent('sim:b', 'sim:a', timeoutNow, new TimeoutNowResponse());
      for (const term of [2, 3]) {
        fixture.keys('b', { CurrentTerm: term });
        const fields = { term, rpcHeader: header('b'), leadershipTransfer: true };
        fixture.checker.requestSent('sim:b', 'sim:c', new RequestVoteRequest(fields));
      }
    },
  ),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
