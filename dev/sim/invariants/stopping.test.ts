import { expect, it } from 'vitest';
import { AppendEntriesRequest } from '../../../raft/ports/messages.ts';
import { appended, breaks, brokenBy, entry, type Scenarios } from './checker-fixture.ts';

/** Scenarios that break, or keep, the rules in `testing/sim/invariants/stopping`. */
const scenarios: Scenarios = {
  'a member that shuts down as if it had been removed': breaks(
    'stops-only-for-cause',
    (fixture) => {
      fixture.elect(1);
      fixture.checker.retired(fixture.node('a'), null);
    },
  ),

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

  'a node that stops although its disk works': breaks('stops-only-for-cause', (fixture) => {
    fixture.checker.retired(fixture.node('a'), new Error('entry 3 after 5'));
  }),

  'a node that goes on although its log is damaged': breaks('damage-stops-the-node', (fixture) => {
    fixture.elect(2);
    fixture.node('a').disk.noteDamageSeen(1);
    fixture.nowMs = 100;
    fixture.step('a');
  }),

  'a node whose disk hangs': breaks('hung-disk-ends-the-node', (fixture) => {
    fixture.hang('b');
    fixture.nowMs = 12_000;
    fixture.step('b');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
