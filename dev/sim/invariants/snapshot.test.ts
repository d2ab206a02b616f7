import { expect, it } from 'vitest';
import { Configuration } from '../../../raft/configuration.ts';
import { RaftState } from '../../../raft/state.ts';
import type { LogEnd } from '../../../testing/sim/checker/reference-rules.ts';
import { SimDirectory, SimFile } from '../../../testing/sim/disk/file-tree.ts';
import {
  breaks,
  type CheckerFixture,
  clientRequest,
  entry,
  findViolation,
  members,
  noop,
  passes,
  type Scenarios,
  snapshotRequest,
  snapshotWrite,
  state,
} from './checker-fixture.ts';

/** `a` writes `count` snapshots and deletes none; the first `corrupt` have corrupt metadata. */
function accumulateSnapshots(fixture: CheckerFixture, count: number, corrupt = 0): void {
  const { files } = fixture.node('a').disk;
  const snapshots = new SimDirectory();
  const data = new SimDirectory();
  files.directory('').change(['data', data]);
  data.change(['snapshots', snapshots]);
  for (let index = 1; index <= count; index += 1) {
    const snapshot = new SimDirectory();
    const meta = new SimFile();
    snapshot.change(['meta.json', meta]);
    meta.isCorrupt = index <= corrupt;
    snapshots.change([`1-${index}-1`, snapshot]);
    fixture.checker.snapshotAppeared('a');
  }
}

/** `b` restores the state after the second of three entries, from a reader with `meta`. */
function restoreWith(meta: LogEnd | undefined): (fixture: CheckerFixture) => void {
  return (fixture) => {
    fixture.elect(3);
    fixture.checker.positioned(fixture.node('b'), state(2), meta);
  };
}

/** Scenarios for the invariants in `testing/sim/invariants/snapshot`. */
const scenarios: Scenarios = {
  'rejects a snapshot that includes a later write': breaks('snapshot-equals-replay', (fixture) => {
    fixture.checker.applied(fixture.node('a'), entry(2, 1), state(2, 1, 7));
    fixture.checker.restored(fixture.node('b'), state(2, 1, 8));
  }),

  'rejects a snapshot of a state that no server reached': breaks(
    'snapshot-equals-replay',
    (fixture) => {
      fixture.checker.restored(fixture.node('b'), state(2));
    },
  ),

  "accepts a reader with its snapshot's position": passes(restoreWith({ index: 2, term: 1 })),
  'rejects a reader without a position': breaks('restore-meta-matches', restoreWith(undefined)),
  'rejects a reader with an earlier index': breaks(
    'restore-meta-matches',
    restoreWith({ index: 1, term: 1 }),
  ),
  'rejects a reader with a later index': breaks(
    'restore-meta-matches',
    restoreWith({ index: 3, term: 1 }),
  ),
  'rejects a reader with another term': breaks(
    'restore-meta-matches',
    restoreWith({ index: 2, term: 2 }),
  ),

  'accepts restoring a user-supplied state': passes((fixture) => {
    fixture.checker.offered(state(9));
    fixture.checker.restored(fixture.node('b'), state(9));
  }),

  'rejects a snapshot with a later configuration': breaks(
    'snapshot-configuration-matches',
    (fixture) => {
      fixture.elect(2);
      fixture.step('a', { commit: 2 });
      fixture.step('b');
      fixture.snapshot('b', 2, 1, new Configuration(members.servers.slice(0, 2)));
      fixture.step('b');
    },
  ),

  "rejects a snapshot beyond the end of its sender's log": breaks(
    'sent-snapshots-within-log',
    (fixture) => {
      fixture.elect(3);
      fixture.checker.requestSent('sim:a', 'sim:c', snapshotRequest(10, 1));
    },
  ),

  'rejects keeping entries after a conflicting snapshot': breaks(
    'log-agrees-with-snapshot',
    (fixture) => {
      fixture.elect(4);
      fixture.installed('b', 3, 2);
    },
  ),

  'accepts keeping entries after a matching snapshot': passes((fixture) => {
    fixture.elect(4);
    fixture.installed('b', 3, 1);
  }),

  'rejects a restore that takes effect after reporting failure': breaks(
    'failed-restores-have-no-effect',
    (fixture) => {
      fixture.checker.offered(state(200));
      fixture.checker.completed(clientRequest(fixture, 'restore'), 'ERR_ENQUEUE_TIMEOUT');
      fixture.checker.restored(fixture.node('a'), state(200));
    },
  ),

  'rejects snapshots accumulating beyond the retention limit': breaks(
    'old-snapshots-are-removed',
    (fixture) => accumulateSnapshots(fixture, 4),
  ),

  'accepts two extra snapshots: one just written and one incoming': passes((fixture) =>
    accumulateSnapshots(fixture, 3),
  ),

  'excludes snapshots with corrupt metadata from the retention limit': passes((fixture) =>
    accumulateSnapshots(fixture, 5, 2),
  ),

  "rejects a snapshot whose term differs from its last entry's": breaks(
    'snapshot-term-matches',
    (fixture) => {
      fixture.elect(3);
      fixture.step('a', { commit: 3 });
      fixture.snapshot('b', 3, 2);
    },
  ),

  'accepts an interrupted restore whose snapshot is synced only after a restart': passes(
    (fixture) => {
      fixture.elect(3);
      // The log has passed the offered index, so the restore takes the next one.
      fixture.checker.offered(state(2));
      const write = snapshotWrite(4, 1);
      fixture.issue('a', write);
      fixture.checker.snapshotAppeared('a');
      fixture.nowMs = 200;
      fixture.step('a', { role: RaftState.Follower, term: 2 });
      for (const id of ['a', 'b', 'c']) fixture.vote(id, 2, 'b');
      fixture.step('b', { role: RaftState.Leader, term: 2, last: 3 });
      for (const id of ['b', 'c']) fixture.store(id, noop(4, 2));
      fixture.acknowledge('c', 2, 4, 'b');
      fixture.step('b', { last: 4, commit: 4 });
      fixture.checker.writeSynced('a', write);
    },
  ),
};

it.each(Object.entries(scenarios))('%s', (_title, { broken, run }) => {
  expect(findViolation(run)).toBe(broken);
});
