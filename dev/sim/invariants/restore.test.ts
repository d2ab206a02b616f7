import { expect, it } from 'vitest';
import { RaftError } from '../../../internal/raft-error.ts';
import { AppendEntriesRequest, InstallSnapshotRequest } from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  appended,
  breaks,
  type CheckerFixture,
  findViolation,
  header,
  noop,
  passes,
  type Scenarios,
  state,
} from './checker-fixture.ts';

/** `b` accepts a heartbeat from the leader `a`. */
function heartbeat(fixture: CheckerFixture, restoring: boolean): void {
  const request = new AppendEntriesRequest({ term: 1, rpcHeader: header('a'), restoring });
  fixture.checker.requestSent('sim:a', 'sim:b', request);
  fixture.checker.replySent('sim:b', 'sim:a', request, appended(1));
}

/** `b` still follows `a` after these heartbeats and `silentMs` of silence. */
function keepFollowing(fixture: CheckerFixture, flags: readonly boolean[], silentMs: number): void {
  fixture.elect(2);
  for (const restoring of flags) heartbeat(fixture, restoring);
  fixture.nowMs = silentMs;
  fixture.step('b', { term: 1, leader: 'sim:a' });
}

/** `b` rejects the first of `count` snapshots at 2000 ms, and still follows `a` at `atMs`. */
function failSnapshot(fixture: CheckerFixture, count: number, atMs: number): void {
  fixture.elect(2);
  const requests = Array.from({ length: count }, () => new InstallSnapshotRequest({ term: 1 }));
  for (const request of requests) fixture.checker.requestArrived('sim:b', request);
  heartbeat(fixture, true);
  fixture.nowMs = 2000;
  fixture.checker.errorSent('sim:b', requests[0] ?? expect.unreachable());
  fixture.nowMs = atMs;
  fixture.step('b', { term: 1, leader: 'sim:a' });
}

/** The FSM of the leader `a` restores a user snapshot at index 9, at 10 ms. */
function restoreFSM(fixture: CheckerFixture): void {
  fixture.elect(2);
  fixture.checker.offered(state(9));
  heartbeat(fixture, true);
  fixture.nowMs = 10;
  fixture.checker.restored(fixture.node('a'), state(9));
}

/** The leader `a` stores a user snapshot that was offered at 10 ms, and then restores it. */
function storeFirst(fixture: CheckerFixture, sink: { isReadable: boolean; isConfirmed: boolean }) {
  Object.assign(fixture.node('a'), { storesBeforeRestoring: !sink.isReadable });
  fixture.elect(2);
  fixture.nowMs = 10;
  fixture.checker.offered(state(9));
  if (sink.isConfirmed) heartbeat(fixture, true);
  fixture.snapshot('a', 9, 1);
  fixture.step('a');
  fixture.checker.restored(fixture.node('a'), state(9));
}

/** `a` completes a restore, and is still leader at `atMs` although its followers are silent. */
function leadAfterRestore(fixture: CheckerFixture, atMs: number): void {
  fixture.elect(2);
  fixture.snapshot('a', 9, 1);
  fixture.write('a', { kind: 'delete', min: 1, max: 2 });
  fixture.store('a', noop(10, 1));
  for (; fixture.nowMs <= atMs; fixture.nowMs += 100) fixture.step('a', { last: 10 });
}

/** `a` stops because it has lost its leadership during a restore. */
function stop(fixture: CheckerFixture): void {
  fixture.step('a', { role: RaftState.Shutdown });
  const cause = new RaftError('ERR_RESTORE_INTERRUPTED', 'lost leadership');
  fixture.checker.retired(fixture.node('a'), cause);
}

const scenarios: Scenarios = {
  'accepts postponing an election within the grace period': passes((fixture) =>
    keepFollowing(fixture, [true], 1000),
  ),

  'rejects postponing an election beyond the grace period': breaks(
    'postponed-elections-bounded',
    (fixture) => keepFollowing(fixture, [true], 1300),
  ),

  'rejects postponing an election after the restore has ended': breaks(
    'postponed-elections-bounded',
    (fixture) => keepFollowing(fixture, [true, false], 300),
  ),

  'accepts postponing an election while a snapshot is received': passes((fixture) => {
    fixture.elect(2);
    fixture.checker.requestArrived('sim:b', new InstallSnapshotRequest({ term: 1 }));
    heartbeat(fixture, true);
    fixture.nowMs = 1300;
    fixture.step('b', { term: 1, leader: 'sim:a' });
  }),

  'accepts postponing an election just after a snapshot has failed': passes((fixture) =>
    failSnapshot(fixture, 1, 2100),
  ),

  'rejects postponing an election long after a snapshot has failed': breaks(
    'postponed-elections-bounded',
    (fixture) => failSnapshot(fixture, 1, 3300),
  ),

  'accepts postponing an election while a second snapshot is received': passes((fixture) => {
    failSnapshot(fixture, 2, 3300);
    expect(fixture.checker.facts.exemptions.describe()).toBe('exemptions: installing-snapshot 1');
  }),

  'accepts an expired lease within the grace period': passes((fixture) =>
    leadAfterRestore(fixture, 1000),
  ),

  'rejects an expired lease beyond the grace period': breaks('leader-lease-enforced', (fixture) =>
    leadAfterRestore(fixture, 1400),
  ),

  'accepts storing a restore after a second quorum check': passes((fixture) => {
    restoreFSM(fixture);
    heartbeat(fixture, true);
    fixture.snapshot('a', 9, 1);
    fixture.step('a');
  }),

  'rejects storing a restore without a second quorum check': breaks(
    'restores-are-confirmed',
    (fixture) => {
      restoreFSM(fixture);
      fixture.snapshot('a', 9, 1);
      fixture.step('a');
    },
  ),

  'accepts closing an unreadable sink first, after a quorum check': passes((fixture) =>
    storeFirst(fixture, { isReadable: false, isConfirmed: true }),
  ),

  'rejects closing an unreadable sink without a quorum check': breaks(
    'restores-are-confirmed',
    (fixture) => storeFirst(fixture, { isReadable: false, isConfirmed: false }),
  ),

  'rejects closing a readable sink first': breaks('restores-are-confirmed', (fixture) =>
    storeFirst(fixture, { isReadable: true, isConfirmed: true }),
  ),

  'rejects running with an unconfirmed restore beyond the grace period': breaks(
    'restores-are-confirmed',
    (fixture) => {
      restoreFSM(fixture);
      fixture.nowMs = 1100;
      fixture.step('a');
    },
  ),

  'accepts stopping a restoring leader once a newer term has begun': passes((fixture) => {
    restoreFSM(fixture);
    fixture.keys('b', { CurrentTerm: 2 });
    stop(fixture);
  }),

  'rejects stopping a restoring leader that has not been deposed': breaks(
    'no-spurious-shutdown',
    (fixture) => {
      restoreFSM(fixture);
      stop(fixture);
    },
  ),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
