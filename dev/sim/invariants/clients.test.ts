import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { LogType } from '../../../raft/ports/log.ts';
import { ask, breaks, brokenBy, entry, keeps, type Scenarios, state } from './checker-fixture.ts';

/** Scenarios that break, or keep, the rules in `testing/sim/invariants/clients`. */
const scenarios: Scenarios = {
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

  'a command that is acknowledged before it is applied': breaks(
    'answered-after-applied',
    (fixture) => {
      fixture.elect(2);
      fixture.step('a', { commit: 2 });
      fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'applied', 2);
    },
  ),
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
  'a caller that gives up and is not heard': breaks('given-up-calls-end', (fixture) => {
    fixture.checker.gaveUp(ask(fixture, 'read'));
    fixture.step('a');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(brokenBy(run)).toBe(broken);
});
