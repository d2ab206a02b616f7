import { describe, expect, it } from 'vitest';
import { Configuration, ServerSuffrage } from '../../raft/configuration.ts';
import { withDefaults } from './config.ts';
import type { AutopilotServer, AutopilotState, ServerStats } from './servers.ts';
import { nextState, type StateInputs } from './state.ts';

const good: ServerStats = { lastContact: 50, lastTerm: 2, lastIndex: 5000 };
const alive = (id: string): AutopilotServer => ({ id, address: 'old', nodeStatus: 'alive' });

/** Computes the state for voters a (the leader) and b, and non-voter c. */
function stateWith(changes: Partial<StateInputs>): AutopilotState {
  const { Voter, Nonvoter } = ServerSuffrage;
  const servers = ['a', 'b', 'c'].map((id) => {
    return { id, address: `${id}:1`, suffrage: id === 'c' ? Nonvoter : Voter };
  });
  return nextState({
    config: withDefaults({}),
    configuration: new Configuration(servers),
    leader: { id: 'a', lastTerm: 2, lastIndex: 6000 },
    known: new Map(['b', 'c'].map((id) => [id, alive(id)])),
    stats: new Map(['b', 'c'].map((id) => [id, good])),
    outagesMs: new Map(),
    emptiedVoters: [],
    previous: null,
    elapsedMs: 0,
    ...changes,
  });
}

const healthOf = (state: AutopilotState, id = 'b') => state.servers.get(id)?.health;

describe('server health', () => {
  it.each<[string, boolean, Partial<StateInputs>]>([
    ['alive and 1000 entries behind', true, {}],
    ['1001 entries behind', false, { stats: new Map([['b', { ...good, lastIndex: 4999 }]]) }],
    ['in an older term', false, { stats: new Map([['b', { ...good, lastTerm: 1 }]]) }],
    [
      'out of contact for over 10 s',
      false,
      { stats: new Map([['b', { ...good, lastContact: 10_001 }]]) },
    ],
    ['never contacted', false, { stats: new Map([['b', { ...good, lastContact: -1 }]]) }],
    ['yet to report stats', false, { stats: new Map() }],
    ['unknown to the application', false, { known: new Map() }],
    ['failed', false, { known: new Map([['b', { ...alive('b'), nodeStatus: 'failed' }]]) }],
    ['failing heartbeats for 10 s', true, { outagesMs: new Map([['b', 10_000]]) }],
    ['failing heartbeats for over 10 s', false, { outagesMs: new Map([['b', 10_001]]) }],
  ])('reports a server that is %s as healthy: %s', (_, healthy, changes) => {
    expect(healthOf(stateWith(changes))).toEqual({ healthy, stableFor: 0 });
  });

  it('accumulates stableFor until the health changes', () => {
    const first = stateWith({});
    const second = stateWith({ previous: first, elapsedMs: 2000 });
    const third = stateWith({ previous: second, elapsedMs: 2000, known: new Map() });
    expect([first, second, third].map((state) => healthOf(state)?.stableFor)).toEqual([0, 2000, 0]);
  });

  it('reuses the last stats until they exceed lastContactThreshold', () => {
    const late = (previous: AutopilotState) =>
      stateWith({ previous, elapsedMs: 6000, stats: new Map() });
    const once = late(stateWith({}));
    expect(healthOf(once)?.healthy).toBe(true);
    expect(healthOf(late(once))?.healthy).toBe(false);
  });
});

describe('nextState', () => {
  it('uses Raft addresses, and treats the leader as healthy even if the application omits it', () => {
    const state = stateWith({});
    expect(state.servers.get('b')?.server.address).toBe('b:1');
    expect(state).toMatchObject({ healthy: true, leader: 'a', voters: ['a', 'b'] });
  });

  it.each([
    [1, 0, 0],
    [2, 0, 0],
    [3, 0, 1],
    [3, 1, 0],
    [4, 0, 1],
    [5, 0, 2],
    [5, 1, 1],
    [5, 3, 0],
  ])(
    'reports that %i voters with %i failed tolerate %i more failures',
    (count, failed, expected) => {
      const ids = [...'abcde'].slice(0, count);
      const live = ids.slice(0, count - failed);
      const state = stateWith({
        configuration: new Configuration(ids.map((id) => ({ id, address: `${id}:1` }))),
        known: new Map(live.map((id) => [id, alive(id)])),
        stats: new Map(live.map((id) => [id, good])),
      });
      expect(state.failureTolerance).toBe(expected);
      expect(state.healthy).toBe(failed === 0);
    },
  );
});

it.each([-1, Number.NaN])('rejects a minQuorum of %s', (minQuorum) => {
  expect(() => withDefaults({ minQuorum })).toThrow(/minQuorum: expected a non-negative number/);
});
