import { expect, it } from 'vitest';
import { TimeSlices } from '../../../raft/internal.ts';
import { persistToBytes } from '../../../testing/fake/fake-snapshot.ts';
import { backupState } from '../backup/backup-state.ts';
import { ClusterClock } from '../time/cluster-clock.ts';
import { MachineSet } from './machine-set.ts';
import { captureSnapshot, SnapshotReader } from './snapshot-format.ts';

it.each([
  { immutableItems: false, isShared: true },
  { immutableItems: true, isShared: false },
])('backs up shared objects: %o', async ({ immutableItems, isShared }) => {
  const account = {};
  const machine = {
    immutableItems,
    apply() {},
    snapshot: () => [[account, account]],
    restore() {},
  };
  const machines: [string, number][] = [['', 1]];
  // The header has a shared object too.
  const none: never[] = [];
  const time = new ClusterClock().snapshot();
  const header = { sessions: none, voters: none, isOpen: true, time, machines };
  const set = new MachineSet('a', { '': machine });
  async function* snapshot() {
    yield await persistToBytes(await captureSnapshot(header, set, new TimeSlices()));
  }
  const backup = new SnapshotReader(backupState(snapshot()));
  expect((await backup.header()).machines).toEqual(machines);
  const { value: item } = await backup.list().next();
  expect(item[0] === item[1]).toBe(isShared);
});
