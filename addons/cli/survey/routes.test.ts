import { expect, it } from 'vitest';
import { ServerSuffrage } from '../../../index.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { EMPTY_STATUS } from '../../admin/empty-status.ts';
import { Routes } from './routes.ts';

const ROLL_CALL = { found: [{ id: 'a', address: 'new:1' }], missing: [], hasMajority: true };

it('relays only for the member that needs it, if two are listed at one address', () => {
  const routes = new Routes();
  routes.setNeedsRelay({ id: 'c', address: 'x:1' }, true);
  expect(routes.needsRelay({ id: 'b', address: 'x:1' })).toBe(false);
  routes.setNeedsRelay({ id: 'b', address: 'x:1' }, false);
  expect(routes.needsRelay({ id: 'c', address: 'x:1' })).toBe(true);
});

it.each<[string, Partial<AdminStatus>, boolean]>([
  ['lists a former address', {}, true],
  ['has found the member', { rollCall: ROLL_CALL }, false],
  ['asks a provider', { hasAddressProvider: true }, false],
  ['lacks the member', { members: [] }, false],
])('knows whether a relay that %s dials elsewhere', (_, changes, expected) => {
  const routes = new Routes();
  const members = [{ id: 'a', address: 'old:1', suffrage: ServerSuffrage.Voter }];
  routes.recordResult('n:1', { ...EMPTY_STATUS, id: 'n', members, ...changes });
  const relay = { id: 'n', address: 'n:1' };
  expect(routes.dialsElsewhere(relay, { id: 'a', address: 'new:1' })).toBe(expected);
});
