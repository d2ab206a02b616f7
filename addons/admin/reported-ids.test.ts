import { expect, it } from 'vitest';
import {
  clusterIDInProbe,
  holdersAmong,
  isSoughtCluster,
  showSeveralClusters,
  surveyedClusterID,
} from './reported-ids.ts';

const reportsOf = (ids: readonly (string | null)[]) => ids.map((clusterID) => ({ clusterID }));

it.each([
  // The reported IDs, those that count, whether they conflict, and the most common one.
  [[], [], false, ''],
  [['', null], [], false, ''],
  [['', '', null, 'x'], ['x'], false, 'x'],
  [['x', 'y'], ['x', 'y'], true, 'x'],
  [['x', 'y', '', 'y'], ['x', 'y', 'y'], true, 'y'],
])('counts the reports %j as %j', (ids, counted, areSeveral, mostCommon) => {
  const reports = reportsOf(ids);
  expect(holdersAmong(reports)).toEqual(reportsOf(counted));
  expect(showSeveralClusters(reports)).toBe(areSeveral);
  expect(surveyedClusterID('', reports)).toBe(mostCommon);
  expect(surveyedClusterID('z', reports)).toBe('z');
});

it.each([
  ['x', 'x', true],
  ['x', 'y', false],
  ['x', '', false],
  ['', 'x', true],
  ['', '', true],
])('seeks the cluster %j, and accepts a server with %j: %s', (sought, shown, expected) => {
  expect(isSoughtCluster(sought, shown)).toBe(expected);
});

it.each([
  [{ clusterID: 'x' }, 'x'],
  [{ needsClusterID: true }, ''],
  [{}, null],
])('reads the probe response %j as %j', (probe, expected) => {
  expect(clusterIDInProbe(probe)).toBe(expected);
});
