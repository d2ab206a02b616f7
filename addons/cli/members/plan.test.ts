import { expect, it } from 'vitest';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  MEMBERS,
  type StatusOverrides,
  withFollowers,
} from '../../../dev/documentation/status-fixtures.ts';
import { type Server, ServerSuffrage } from '../../../index.ts';
import { adviceAfter, formatPlan, isApplied, planChange } from './plan.ts';
import { type View, viewOf } from './view.ts';

const viewWith = (changes: StatusOverrides, members: readonly Server[] = MEMBERS) =>
  viewOf(clusterFixture({ all: { isReplica: false }, ...changes }, members), '10.0.0.1:7400');

it.each<[string, StatusOverrides]>([
  ['its leader reports as having started empty', { a: { emptiedVoters: ['b'] } }],
  ['has started empty', { b: { isNew: true } }],
  ['is loading a snapshot', { b: { isLoadingSnapshot: true } }],
])('does not count on a voter that %s', (_, changes) => {
  const view = viewWith(changes);
  expect(() => planChange(view, { action: 'remove', id: 'c' })).toThrow(
    /writes would stop.*wait until b has caught up/s,
  );
  expect(formatPlan(planChange(view, { action: 'remove', id: 'b' })).join('\n')).toMatch(
    /CATCHING UP.*afterward, writes stop if one more voter fails/s,
  );
});

it.each([
  [['d'], false],
  [[], true],
])('adds a listed nonvoter again only if it is unfound: %j', (unfound, isDone) => {
  const d = { id: 'd', address: 'd:1', suffrage: ServerSuffrage.Nonvoter };
  const view = viewWith({ a: { unfound } }, [...MEMBERS, d]);
  const plan = planChange(view, { action: 'addNonvoter', id: 'd', address: 'd:1' });
  expect(isApplied(plan, view.leader)).toBe(isDone);
});

it('promotes a nonvoter that started empty', () => {
  const d = { id: 'd', address: 'd:1', suffrage: ServerSuffrage.Nonvoter };
  const view = viewWith({ d: { isNew: true } }, [...MEMBERS, d]);
  expect(planChange(view, { action: 'promote', id: 'd' }).after.at(-1)?.suffrage).toBe(
    ServerSuffrage.Voter,
  );
});

it('advises on a lost disk only after removing a server that was not running with its data', () => {
  const advice = (view: View) =>
    adviceAfter(planChange(view, { action: 'remove', id: 'c' })).join('\n');
  const dead = { a: withFollowers({ sinceLastContactMs: 60_000 }), c: CONNECTION_REFUSED };
  expect(advice(viewWith(dead))).toMatch(/two voters.*members add 10.0.0.1:7400.*lost its data/s);
  expect(advice(viewWith({ a: { emptiedVoters: ['c'] } }))).toContain('lost its data');
  const d = { id: 'd', address: 'd:1', suffrage: ServerSuffrage.Voter };
  expect(advice(viewWith({}, [...MEMBERS, d]))).toBe(
    'stop c if it is still running, and keep it stopped',
  );
});

/** Views the cluster through a server with the ID b that is dialed at an unlisted address. */
function viewThrough(advertised: string, changes: StatusOverrides = {}): View {
  const survey = clusterFixture(changes);
  const contact = clusterFixture({ b: { address: advertised } })
    .servers.filter(({ id }) => id === 'b')
    .map((one) => ({ ...one, address: 'other:7400' }));
  return viewOf({ ...survey, servers: [...contact, ...survey.servers] }, 'other:7400');
}

it('does not change the original when it is given the address of a copy', () => {
  expect(() => viewThrough('other:7400')).toThrow('b also runs at 10.0.0.2:7400');
});

it('accepts the address of a tunnel, or of a server that has moved', () => {
  expect(viewThrough('10.0.0.2:7400').leader.id).toBe('a');
  expect(viewThrough('other:7400', { b: CONNECTION_REFUSED }).leader.id).toBe('a');
  expect(viewThrough('other:7400', { b: { address: 'other:7400' } }).leader.id).toBe('a');
});

it("does not tell a clone's operator to stop the original's non-voter", () => {
  const d = { id: 'd', address: 'd:1', suffrage: ServerSuffrage.Nonvoter };
  const view = viewWith({ a: { unfound: ['d'] } }, [...MEMBERS, d]);
  expect(adviceAfter(planChange(view, { action: 'remove', id: 'd' }))).toEqual([
    expect.stringMatching(/^unless d belongs to a cluster/),
  ]);
});

it.each<[string, StatusOverrides, string]>([
  ['running', {}, 'Now 1 voter may fail. Afterward writes stop if one more voter fails.'],
  [
    'stopped',
    { a: withFollowers({ sinceLastContactMs: 60_000 }), c: CONNECTION_REFUSED },
    'Both now and afterward, writes stop if one more voter fails.',
  ],
])('says whether removing a %s voter changes the failure tolerance', (_, changes, sentence) => {
  const plan = planChange(viewWith(changes), { action: 'remove', id: 'c' });
  expect(formatPlan(plan)).toContain(sentence);
});
