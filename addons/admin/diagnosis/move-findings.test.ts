import { expect, it } from 'vitest';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  LAST,
  LEADERLESS,
  MEMBERS,
  type StatusOverrides,
  TIMED_OUT,
  withFollowers,
} from '../../../dev/documentation/status-fixtures.ts';
import { ServerSuffrage } from '../../../index.ts';
import { adviceText } from './advice.ts';
import { diagnoseCluster } from './diagnose.ts';

const NODES = { isReplica: false };
const newAddress = (id: string) => `new-${id}:7400`;

/** Returns the health, and each finding with its advice. */
function describeCluster(changes: StatusOverrides): string {
  const { health, findings } = diagnoseCluster(clusterFixture(changes));
  const lines = findings.map(
    ({ code, cause, advice }) => `${code}: ${cause} ${advice.map(adviceText).join('; ')}`,
  );
  return [health, ...lines].join('\n');
}

/** The status of a moved server whose roll call has found these of a, b and c. */
function waiting(id: string, ids: string) {
  const found = [...ids].map((one) => ({ id: one, address: newAddress(one) }));
  const missing = [...'abc'].filter((one) => !ids.includes(one));
  const rollCall = { found, missing, hasMajority: ids.length > 1 };
  return { ...NODES, ...LEADERLESS, address: newAddress(id), rollCall };
}

it('advises only to wait while every moved voter is present', () => {
  const [a, b, c] = [...'abc'].map((id) => waiting(id, 'abc'));
  const text = describeCluster({ a, b, c });
  expect(text).toMatch(/^DOWN\nvoters-moved: a, b, c have moved\. wait: [^\n]*$/);
  expect(text).not.toMatch(/recover|reset|remove|gone/);
});

it('names a non-voter that no roll call has found, and both remedies', () => {
  const withNonvoter = MEMBERS.map((one) =>
    one.id === 'c' ? { ...one, suffrage: ServerSuffrage.Nonvoter } : one,
  );
  const node = { ...NODES, members: withNonvoter, unfound: ['c'] };
  const text = describeCluster({ a: node, b: node, c: { ...node, ...LEADERLESS } });
  expect(text).toContain('nonvoter-not-found: c was not found at 10.0.0.3:7400');
  const moved = { ...node, ...LEADERLESS, address: newAddress('c') };
  expect(describeCluster({ a: node, b: node, c: moved })).toContain('10.0.0.1:7400 c new-c:7400`');
  expect(text).toMatch(/if c is permanently lost.*quorate members remove 10.0.0.1:7400 c`/);
  expect(text).toContain('quorate members add --nonvoter 10.0.0.1:7400 c 10.0.0.3:7400`');
  const { servers } = diagnoseCluster(clusterFixture({ a: node, b: node, c: TIMED_OUT }));
  expect(servers.map(({ role }) => role)).toEqual(['leader', 'follower', 'NOT FOUND']);
});

it('suggests the server whose roll call has found the most', () => {
  const text = describeCluster({ a: waiting('a', 'a'), b: waiting('b', 'ab'), c: TIMED_OUT });
  expect(text).toContain('quorate members gone new-b:7400 c`');
  expect(text).not.toContain('recover');
});

it.each([
  ['is written in Go', { kind: 'raft', id: 'b', term: 4, lastIndex: LAST + 1 } as const],
  ['serves only the admin API', { ...NODES, ...LEADERLESS }],
  ['takes part in the roll call', waiting('b', 'ab')],
])('offers the way back after members gone, beside a voter that %s', (_, b) => {
  const moved = waiting('a', 'ab');
  const found = [{ id: 'a', address: newAddress('a') }, ...MEMBERS.slice(1, 2)];
  const a = { ...moved, rollCall: { ...moved.rollCall, found } };
  const text = describeCluster({ a, b, c: CONNECTION_REFUSED });
  expect(text).toMatch(/members gone.*restart a at 10.0.0.1:7400/);
});

it('promises nothing about data that may be an older backup', () => {
  const text = describeCluster({ a: waiting('a', 'ab'), b: waiting('b', 'ab'), c: TIMED_OUT });
  expect(text).toContain('older backup, or writes may be lost');
  expect(text).not.toContain('No writes');
});

it('does not advise a recovery if only the CLI cannot reach a voter that was found', () => {
  const text = describeCluster({ a: waiting('a', 'ab'), b: TIMED_OUT, c: CONNECTION_REFUSED });
  expect(text).toContain('members gone');
  expect(text).not.toContain('recover');
});

it('does not call a voter gone that only the seeds omit', () => {
  const c = { ...NODES, ...LEADERLESS };
  const text = describeCluster({ a: waiting('a', 'ab'), b: waiting('b', 'ab'), c });
  expect(text).toContain('c runs at 10.0.0.3:7400: add it to the seeds');
  expect(text).not.toMatch(/members gone|recover/);
});

it('suggests the command for a voter that was found, but had lost its data', () => {
  const [a, b, c] = [...'abc'].map((id) => {
    const status = waiting(id, 'abc');
    return { ...status, isNew: id === 'c', rollCall: { ...status.rollCall, missing: ['c'] } };
  });
  expect(describeCluster({ a, b, c })).toContain('members gone new-a:7400 c`');
});

it('puts a second cluster before the command that would revive the first', () => {
  const c = { ...NODES, clusterID: 'recovered' };
  expect(describeCluster({ a: waiting('a', 'ab'), b: waiting('b', 'ab'), c })).toMatch(
    /two-clusters.*first follow the advice for c.*members gone/s,
  );
});

it.each([CONNECTION_REFUSED, TIMED_OUT])(
  'warns before a recovery only if a server without a roll call has moved',
  (lost) => {
    const stayed = { ...NODES, ...LEADERLESS };
    const a = { ...stayed, address: newAddress('a') };
    expect(describeCluster({ a, b: lost, c: lost })).toMatch(/have moved too.*ONLY if/);
    expect(describeCluster({ a: stayed, b: lost, c: lost })).not.toContain('moved');
  },
);

it('names both addresses of a moved member that the leader cannot reach', () => {
  const a = withFollowers({ sinceLastContactMs: 9000 });
  const text = describeCluster({ all: NODES, a, c: waiting('c', 'c') });
  expect(text).toMatch(/^AT RISK\nserver-partitioned: c is running at new-c:7400, .*10.0.0.3:7400/);
  expect(text).toContain('members add 10.0.0.1:7400 c new-c:7400');
  expect(text).not.toContain('voters-moved');
});

it.each([
  ['the cluster ID', {}, 'AT RISK', 'follower'],
  ['no cluster ID', { clusterID: '' }, 'UNKNOWN', 'UNREACHABLE'],
])("does not call a member with %s down that runs at another's address", (_, ids, health, role) => {
  const changes = { all: { ...NODES, ...ids }, b: CONNECTION_REFUSED, c: { id: 'b' } };
  const diagnosis = diagnoseCluster(clusterFixture(changes));
  expect([diagnosis.health, diagnosis.servers[1]?.role]).toEqual([health, role]);
});

it('sends back a moved member only if it lacks the cluster ID', () => {
  const a = withFollowers({ sinceLastContactMs: 9000 });
  const c = { ...LEADERLESS, address: newAddress('c') };
  const back = 'restart c at 10.0.0.3:7400';
  expect(describeCluster({ all: NODES, a, c: { ...c, clusterID: '' } })).toContain(back);
  expect(describeCluster({ all: NODES, a, c: { ...c, clusterID: '' } })).toContain('a copy of c');
  expect(describeCluster({ all: NODES, a, c })).not.toContain(back);
});

it('does not take a moved leader for a second one, if a follower vouches for it', () => {
  const input = clusterFixture({ all: NODES, a: { address: newAddress('a') } });
  const response = { kind: 'rejected', error: 'closed', isTLS: false } as const;
  const listed = { id: 'a', address: '10.0.0.1:7400', via: '', response };
  const servers = [...input.servers.toReversed(), listed];
  const { leader, findings } = diagnoseCluster({ ...input, servers });
  expect(leader).toBe('a');
  expect(findings.map(({ code }) => code)).not.toContain('two-leaders');
});

it('does not rule out a moved leader if a voter cannot say whom it follows', () => {
  const stayed = { ...NODES, ...LEADERLESS };
  const a = { ...stayed, address: newAddress('a') };
  const b = { kind: 'raft', id: 'b', term: 4, lastIndex: LAST + 1 } as const;
  const c = CONNECTION_REFUSED;
  expect(describeCluster({ a, b, c })).toMatch(/^UNKNOWN.*restart a at 10.0.0.1:7400/s);
  expect(describeCluster({ a, b, c })).not.toContain('recover');
  expect(describeCluster({ a, b, c: TIMED_OUT })).toContain('restart a at 10.0.0.1:7400');
  expect(describeCluster({ a: stayed, b, c })).toMatch(/^DOWN/);
  expect(describeCluster({ a, b: stayed, c })).toMatch(/^DOWN/);
  expect(describeCluster({ a, b: c, c })).toMatch(/^DOWN.*recover from a/s);
  const members = [...MEMBERS, { id: 'd', address: 'd:7400', suffrage: ServerSuffrage.Voter }];
  const ofFour = diagnoseCluster(clusterFixture({ a, b, c, d: c }, members));
  expect(ofFour.health).toBe('UNKNOWN');
});

it.each([false, true])(
  'has a step for a moved leader without a status (replicas: %s)',
  (isReplica) => {
    const a = { ...LEADERLESS, isReplica, unlisted: [{ id: 'b', address: newAddress('b') }] };
    const text = describeCluster({ a, b: CONNECTION_REFUSED, c: TIMED_OUT });
    expect(text).toContain('server-unlisted');
    expect(/b returns no status.*restart it with its data/.test(text)).toBe(!isReplica);
  },
);

it('does not take a closed port at a former address for a stopped voter', () => {
  const fixture = clusterFixture({ a: TIMED_OUT, b: TIMED_OUT, c: NODES });
  const former = ['a', 'b'].map((id) => ({
    id,
    address: `old-${id}:7400`,
    response: CONNECTION_REFUSED,
    via: '',
  }));
  const { health } = diagnoseCluster({ ...fixture, servers: [...former, ...fixture.servers] });
  expect(health).toBe('UNKNOWN');
});

it('sends a moved voter back if its roll call finds no majority', () => {
  const text = describeCluster({ a: waiting('a', 'a'), b: TIMED_OUT, c: TIMED_OUT });
  expect(text).toMatch(/voters-moved: .*restart a at 10.0.0.1:7400/);
});

it('does not count an emptied voter toward the majority of its own roll call', () => {
  const b = { ...NODES, ...LEADERLESS, address: newAddress('b'), emptiedVoters: ['a'] };
  const [a, c] = [waiting('a', 'ab'), CONNECTION_REFUSED];
  const text = describeCluster({ a: { ...a, isNew: true }, b, c });
  expect(text).not.toContain('members gone');
  expect(text).toContain('entry 18,204 of term 4');
  // After a start on a wrong mount, it has its data again.
  expect(describeCluster({ a, b, c })).toMatch(/members gone.*can reach each other/);
});

it('points to the network if the leader cannot reach an empty server', () => {
  const failure = { code: '', summary: 'the request timed out', detail: '', entry: '', timeMs: 0 };
  const c = { ...LEADERLESS, hasData: false };
  const cutOff = describeCluster({ all: NODES, a: withFollowers({ failure }), c });
  expect(cutOff).toMatch(/server-empty: .*check the network from the leader to 10.0.0.3:7400/);
  expect(describeCluster({ all: NODES, c })).not.toContain('check the network');
});

it('finds a voter that has left the address at which a roll call found it', () => {
  const fixture = clusterFixture({ a: waiting('a', 'ab'), b: { ...NODES, ...LEADERLESS } });
  const former = { id: 'b', address: newAddress('b'), response: CONNECTION_REFUSED, via: '' };
  const { servers } = diagnoseCluster({ ...fixture, servers: [...fixture.servers, former] });
  expect(servers[1]).toMatchObject({ id: 'b', address: '10.0.0.2:7400', isWorking: true });
});

it('sends a moved voter back if a running quorum elects nobody', () => {
  const text = describeCluster({
    all: { ...NODES, ...LEADERLESS },
    a: { address: newAddress('a') },
  });
  expect(text).toMatch(/no-leader: .*restart a at 10.0.0.1:7400/);
});

it('sends a moved voter back if its leader cannot list the new address', () => {
  const a = withFollowers({ sinceLastContactMs: 9000 });
  const c = { ...LEADERLESS, address: newAddress('c') };
  const stalled = clusterFixture({ all: NODES, a, c }, MEMBERS, { a: { commitWaitMs: 9000 } });
  const finding = diagnoseCluster(stalled).findings.find(({ id }) => id === 'c');
  expect(finding?.advice.at(-1)).toContain('restart c at 10.0.0.3:7400');
});
