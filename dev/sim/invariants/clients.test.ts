import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { LogType } from '../../../raft/ports/log.ts';
import {
  breaks,
  clientRequest,
  configurationEntry,
  entry,
  findViolation,
  members,
  passes,
  type Scenarios,
  state,
} from './checker-fixture.ts';

/** Scenarios for the invariants in `testing/sim/invariants/clients`. */
const scenarios: Scenarios = {
  'rejects a read confirmed by a heartbeat sent before it': breaks(
    'reads-are-confirmed',
    (fixture) => {
      fixture.elect(1);
      fixture.acknowledge('b', 1);
      fixture.nowMs = 20;
      const question = { number: 1, kind: 'read', node: fixture.node('a') };
      fixture.checker.asked(question);
      fixture.checker.completed(question, 'ok ');
      fixture.step('a');
    },
  ),

  'accepts a read confirmed by a heartbeat sent after it': passes((fixture) => {
    fixture.elect(1);
    const question = { number: 1, kind: 'read', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.acknowledge('b', 1);
    fixture.checker.completed(question, 'ok ');
  }),

  'accepts a confirmed read that completes after the voters have changed': passes((fixture) => {
    fixture.elect(2);
    fixture.step('a', { commit: 2 });
    const question = { number: 1, kind: 'read', node: fixture.node('a') };
    fixture.nowMs = 20;
    fixture.checker.asked(question);
    fixture.acknowledge('c', 1);
    const servers = members.servers.slice(0, 2);
    for (const index of [3, 4]) {
      for (const id of ['a', 'b']) fixture.store(id, configurationEntry(index, 1, servers));
      // These responses answer requests that were sent before the read.
      fixture.nowMs = 10;
      fixture.acknowledge('b', 1, index);
      const latest = { servers: new Configuration(servers), serversAt: index };
      fixture.step('a', { ...latest, last: index, commit: index });
    }
    fixture.checker.completed(question, 'ok ');
    fixture.step('a');
  }),

  'rejects a read confirmed only in a later term': breaks('reads-are-confirmed', (fixture) => {
    fixture.elect(1);
    fixture.nowMs = 20;
    const question = { number: 1, kind: 'read', node: fixture.node('a') };
    fixture.checker.asked(question);
    fixture.nowMs = 200;
    for (const id of ['a', 'b']) fixture.vote(id, 2, 'a');
    fixture.step('a', { term: 2 });
    fixture.acknowledge('b', 2);
    fixture.checker.completed(question, 'ok ');
    fixture.step('a');
  }),

  'rejects a command acknowledged before it is applied': breaks('apply-before-reply', (fixture) => {
    fixture.elect(2);
    fixture.step('a', { commit: 2 });
    fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'applied', 2);
  }),
  'rejects a read that misses an acknowledged write': breaks('linear-reads', (fixture) => {
    fixture.checker.read(fixture.node('a'), 5, state(4));
  }),

  'rejects a read of an entry stored on only one server': breaks('linear-reads', (fixture) => {
    fixture.elect(2);
    fixture.store('a', entry(3, 1));
    fixture.checker.read(fixture.node('a'), 0, state(3));
    fixture.step('a');
  }),

  'accepts a read of an entry stored on a majority': passes((fixture) => {
    fixture.elect(3);
    fixture.checker.read(fixture.node('a'), 0, state(3));
    fixture.step('a');
  }),

  'rejects a successful verifyLeader on a deposed leader': breaks('verified-leader', (fixture) => {
    fixture.checker.verified(fixture.node('a'), 3, 4);
  }),

  'rejects committing a command reported as not applied': breaks('accurate-outcomes', (fixture) => {
    fixture.elect(2);
    fixture.checker.outcome(fixture.node('a'), utf8('x=2'), 'not-applied', 0);
    fixture.step('a', { commit: 2 });
  }),

  'rejects an acknowledged command that is not in the log': breaks(
    'accurate-outcomes',
    (fixture) => {
      fixture.elect(2);
      fixture.step('a', { commit: 2 });
      fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2));
      fixture.checker.outcome(fixture.node('a'), utf8('x=9'), 'applied', 2);
      fixture.step('a');
    },
  ),

  'rejects a command committed twice': breaks('accurate-outcomes', (fixture) => {
    fixture.elect(2);
    for (const id of ['a', 'b']) fixture.store(id, entry(3, 1, 'x=2'));
    fixture.step('a', { commit: 3 });
  }),

  'rejects a barrier that resolves before earlier writes are applied': breaks(
    'barrier-waits',
    (fixture) => fixture.checker.passed(fixture.node('a'), 5, state(4)),
  ),

  'rejects a barrier that resolves before it is committed': breaks('barrier-waits', (fixture) => {
    fixture.checker.passed(fixture.node('a'), 0, state(4));
    fixture.step('a');
  }),

  'accepts a committed barrier': passes((fixture) => {
    fixture.elect(2);
    fixture.store('a', { ...entry(3, 1), type: LogType.LogBarrier });
    fixture.store('b', { ...entry(3, 1), type: LogType.LogBarrier });
    fixture.acknowledge('b', 1, 3);
    fixture.checker.passed(fixture.node('a'), 0, state(4));
    fixture.step('a', { commit: 3 });
  }),

  'rejects a request that never settles': breaks('every-future-settles-once', (fixture) => {
    fixture.checker.asked({ number: 1, kind: 'apply', node: fixture.node('a') });
    fixture.checker.ended();
  }),

  'accepts an unsettled request to a killed process': passes((fixture) => {
    fixture.checker.asked({ number: 1, kind: 'apply', node: fixture.node('a') });
    fixture.checker.started(fixture.node('a'));
    fixture.checker.ended();
  }),

  'rejects a request that settles twice with different results': breaks(
    'every-future-settles-once',
    (fixture) => {
      const question = { number: 1, kind: 'apply', node: fixture.node('a') };
      fixture.checker.asked(question);
      fixture.checker.completed(question, 'ok');
      fixture.checker.completed(question, 'ERR_LEADERSHIP_LOST');
    },
  ),
  'rejects an aborted call that stays pending': breaks('aborted-calls-settle', (fixture) => {
    fixture.checker.gaveUp(clientRequest(fixture, 'read'));
    fixture.step('a');
  }),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
