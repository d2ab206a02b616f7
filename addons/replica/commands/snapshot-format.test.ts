import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { TimeSlices } from '../../../raft/internal.ts';
import { persistToBytes } from '../../../testing/fake/fake-snapshot.ts';
import { backupState } from '../backup/backup-state.ts';
import { ClusterClock } from '../time/cluster-clock.ts';
import { MachineSet } from './machine-set.ts';
import { captureSnapshot, SnapshotCopy, SnapshotReader } from './snapshot-format.ts';
import type { StateMachine } from './state-machine.ts';

const account = {};

function machineOf(items: unknown[], declared = {}) {
  return { apply() {}, snapshot: () => items, restore() {}, ...declared };
}

async function* snapshotOf(all: Record<string, StateMachine>) {
  const machines = Object.keys(all).map((name): [string, number] => [name, 3]);
  // The header has a shared object too.
  const none: never[] = [];
  const time = new ClusterClock().snapshot();
  const header = { sessions: none, voters: none, isOpen: true, time, machines };
  const set = new MachineSet('a', all);
  yield await persistToBytes(await captureSnapshot(header, set, new TimeSlices()));
}

it.each([
  [{ sharedObjects: 'keep' }, true],
  [{ sharedObjects: 'copy' }, false],
  [{ immutableItems: true }, false],
])('backs up shared objects with %o', async (declared, isShared) => {
  const snapshot = snapshotOf({ '': machineOf([[account, account]], declared) });
  const backup = new SnapshotReader(backupState(snapshot));
  expect((await backup.header()).machines).toEqual([['', 3]]);
  const { value: item } = await backup.list().next();
  expect(item[0] === item[1]).toBe(isShared);
});

it('refuses an object that two state machines share, unless one of them copies it', async () => {
  const main = machineOf([1, { account }]);
  await expect(snapshotOf({ '': main, index: machineOf([account]) }).next()).rejects.toThrow(
    'item 0 of the state machine "index" cannot be encoded: the same object as account of item 1 of the main state machine',
  );
  const index = machineOf([account], { sharedObjects: 'copy' });
  expect(await snapshotOf({ '': main, index }).next()).toMatchObject({ done: false });
});

it('refuses sharing that parseItem undoes in the active version', async () => {
  const parseItem = (value: unknown, version: number) => (version === 3 ? [{}, {}] : value);
  const machine = machineOf([[account, account]], { sharedObjects: 'keep', parseItem });
  await expect(snapshotOf({ '': machine }).next()).rejects.toThrow('[0] and [1] are one object');
});

it("copies stored shared objects for a machine that now declares 'copy'", async () => {
  const kept = machineOf([[account, account]], { sharedObjects: 'keep' });
  const reader = new SnapshotReader(snapshotOf({ '': kept }));
  await reader.header();
  const { value: item } = await reader.listFor(machineOf([], { sharedObjects: 'copy' })).next();
  expect(item).toEqual([{}, {}]);
  expect(item[0]).not.toBe(item[1]);
});

it('keeps frozen objects and shared dates through a backup and a staged copy', async () => {
  const [date, frozen] = [new Date(1), Object.freeze([1])];
  const machine = machineOf([[frozen, frozen, date], [date]], { sharedObjects: 'keep' });
  const backup = new SnapshotReader(backupState(snapshotOf({ '': machine })));
  await backup.header();
  const copy = new SnapshotCopy();
  await copy.addList(backup, machine, 3);
  const staged = new SnapshotReader(Readable.from(copy.chunks));
  const items: unknown[] = [];
  const restore = async (all: AsyncIterable<unknown>) =>
    void items.push(...(await Array.fromAsync(all)));
  await new MachineSet('a', { '': { ...machine, restore } })
    .get('')
    .load(staged.listFor(machine), 3);
  const [[constant, , first], [second]] = Object(items);
  expect([Object.isFrozen(constant), first === second]).toEqual([true, true]);
});
