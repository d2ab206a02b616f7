import { expect, it } from 'vitest';
import { AppendEntriesRequest } from '../../../raft/ports/messages.ts';
import { appended, breaks, entry, findViolation, type Scenarios } from './checker-fixture.ts';

/** Scenarios for the invariants in `testing/sim/invariants/stopping`. */
const scenarios: Scenarios = {
  'rejects a member shutting down as if it had been removed': breaks(
    'no-spurious-shutdown',
    (fixture) => {
      fixture.elect(1);
      fixture.checker.retired(fixture.node('a'), null);
    },
  ),

  'rejects a response after a failed write': breaks('disk-failure-is-fatal', (fixture) => {
    fixture.elect(1);
    fixture.checker.writeFailed('b');
    fixture.step('b');
    fixture.checker.replySent('sim:b', 'sim:a', new AppendEntriesRequest({ term: 1 }), appended(1));
  }),

  'rejects a write after a failed write': breaks('disk-failure-is-fatal', (fixture) => {
    fixture.elect(1);
    fixture.checker.writeFailed('b');
    fixture.step('b');
    fixture.issue('b', { kind: 'store', logs: [entry(2, 1)] });
  }),

  'rejects a node stopping although its disk is healthy': breaks(
    'no-spurious-shutdown',
    (fixture) => {
      fixture.checker.retired(fixture.node('a'), new Error('entry 3 after 5'));
    },
  ),

  'rejects a node that keeps running after detecting log corruption': breaks(
    'corruption-is-fatal',
    (fixture) => {
      fixture.elect(2);
      fixture.node('a').disk.recordCorruptionSeen(1);
      fixture.nowMs = 100;
      fixture.step('a');
    },
  ),

  'rejects a node that keeps running on a hung disk': breaks('hung-disk-is-fatal', (fixture) => {
    fixture.hang('b');
    fixture.nowMs = 62_000;
    fixture.step('b');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
