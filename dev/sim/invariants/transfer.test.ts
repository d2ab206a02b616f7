import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import {
  RequestVoteRequest,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../../raft/ports/messages.ts';
import { DiskImage } from '../../../testing/sim/disk/disk-image.ts';
import {
  ask,
  breaks,
  brokenBy,
  type CheckerFixture,
  entry,
  header,
  keeps,
  type Scenarios,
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

/** Scenarios that break, or keep, the rules in `testing/sim/invariants/transfer`. */
const scenarios: Scenarios = {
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

  'a transfer that comes true when it has failed': breaks('given-up-transfers-end', (fixture) =>
    voteAfterFailedTransfer(fixture, { begunMs: 1900 }),
  ),

  'a transfer that fails while the disk of its target is slow': keeps((fixture) =>
    voteAfterFailedTransfer(fixture, { begunMs: 0 }),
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
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
