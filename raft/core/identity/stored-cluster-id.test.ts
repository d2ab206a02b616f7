import { expect, it } from 'vitest';
import { clusterIDAtStartup, clusterIDForReset, whoConfirmsReset } from './stored-cluster-id.ts';

const naming = (clusterID: string | null) => (clusterID === null ? null : { clusterID });

it.each([
  // The recorded ID, the snapshots from the newest, and the result.
  ['', [], ''],
  ['x', [], 'x'],
  ['', [{ clusterID: 'y' }], 'y'],
  ['x', [{ clusterID: 'y' }, { clusterID: 'x' }], 'y'],
  ['x', [{}, { clusterID: '' }], 'x'],
  ['x', [{}, { clusterID: 'y' }], 'y'],
])('starts with the record %j and the snapshots %j as %j', (recorded, snapshots, expected) => {
  expect(clusterIDAtStartup(recorded, snapshots)).toBe(expected);
});

it.each([
  ['x', 'y', 'z', 'x'],
  ['', 'y', 'z', 'y'],
  ['', null, 'z', 'z'],
  ['', null, null, ''],
])('resets the record %j, recovery %j and snapshot %j as %j', (own, recovery, snapshot, id) => {
  expect(clusterIDForReset(own, naming(recovery), naming(snapshot))).toBe(id);
});

it.each([
  ['x', true, 'leader'],
  ['x', false, 'leader'],
  ['', true, 'operator'],
  ['', false, 'nobody'],
])('has a reset of cluster %j (data: %s) confirmed by: %s', (clusterID, hasData, expected) => {
  expect(whoConfirmsReset(clusterID, hasData)).toBe(expected);
});
