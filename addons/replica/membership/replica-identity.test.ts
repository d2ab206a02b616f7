import { expect, it } from 'vitest';
import { belongsToCluster, canHaveRequested, standingOf } from './replica-identity.ts';

it.each([
  ['x', false, true],
  ['', true, true],
  ['', false, false],
])('decides whether a store with the ID %j (recovery: %s) is taken: %s', (id, awaits, isTaken) => {
  expect(belongsToCluster(id, awaits)).toBe(isTaken);
});

it.each([
  ['', true, true],
  ['', false, false],
  ['x', true, false],
  ['x', false, true],
])('believes a replica with the ID %j (admission: %s): %s', (shown, isAdmission, expected) => {
  expect(canHaveRequested(shown, isAdmission)).toBe(expected);
});

it.each([
  ['x', 0, 'member'],
  ['x', 2, 'member'],
  ['', 1, 'outsider'],
  ['', 0, 'no-cluster'],
])('places a replica with the ID %j that reaches %i members: %s', (own, members, expected) => {
  expect(standingOf(own, members)).toBe(expected);
});
