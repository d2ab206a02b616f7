import { expect, it } from 'vitest';
import {
  clusterFixture,
  MEMBERS,
  type StatusOverrides,
} from '../../../dev/documentation/status-fixtures.ts';
import { type Server, ServerSuffrage } from '../../../index.ts';
import { formatPlan, planChange } from './plan.ts';
import { viewOf } from './view.ts';

const viewWith = (changes: StatusOverrides, members: readonly Server[] = MEMBERS) =>
  viewOf(clusterFixture({ all: { isReplica: false }, ...changes }, members), '10.0.0.1:7400');

it.each<[string, StatusOverrides]>([
  ['its leader', { a: { emptiedVoters: ['b'] } }],
  ['itself', { b: { isNew: true } }],
])('does not count on a voter that %s reports as having started empty', (_, changes) => {
  const view = viewWith(changes);
  expect(() => planChange(view, { action: 'remove', id: 'c' })).toThrow(
    /writes would stop.*wait until b has caught up/s,
  );
  expect(formatPlan(planChange(view, { action: 'remove', id: 'b' })).join('\n')).toMatch(
    /CATCHING UP.*Now writes stop if one more voter fails/s,
  );
});

it('promotes a nonvoter that started empty', () => {
  const d = { id: 'd', address: 'd:1', suffrage: ServerSuffrage.Nonvoter };
  const view = viewWith({ d: { isNew: true } }, [...MEMBERS, d]);
  expect(planChange(view, { action: 'promote', id: 'd' }).after.at(-1)?.suffrage).toBe(
    ServerSuffrage.Voter,
  );
});
