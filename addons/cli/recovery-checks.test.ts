import { expect, it } from 'vitest';
import { voters } from '../../dev/fixtures/core.ts';
import { printable } from '../../internal/text.ts';
import { ServerSuffrage } from '../../raft/configuration.ts';
import type { AdminStatus } from '../admin/admin-status.ts';
import { EMPTY_STATUS } from '../admin/empty-status.ts';
import {
  findRecoveryBlocker,
  NoStatusError,
  RaftOnlyError,
  type Survivor,
} from './recovery-checks.ts';

const { servers: members } = voters('a', 'b', 'c', 'd', 'e');
const LOG = { clusterID: 'old', lastIndex: 10, lastTerm: 3 };
const WITH_DATA = { ...LOG, role: 'Follower', hasData: true, members };
const BOOTSTRAPPED = { lastIndex: 1, lastTerm: 1 };

it.each<[string, Record<string, Partial<AdminStatus>>, string | null]>([
  ['all members are unreachable', {}, null],
  ['the others are empty', { b: {}, c: {}, d: {}, e: {} }, null],
  ['one has the same log', { b: WITH_DATA }, null],
  [
    'one has a longer log from an older term',
    { b: { ...WITH_DATA, lastIndex: 20, lastTerm: 2 } },
    null,
  ],
  ['one has a longer log', { b: { ...WITH_DATA, lastIndex: 11 } }, 'b has a newer log'],
  ['one has a later term', { b: { ...WITH_DATA, lastIndex: 9, lastTerm: 4 } }, 'b has a newer log'],
  ['a majority has data', { b: WITH_DATA, c: WITH_DATA }, '3 of 5 voters have their data'],
  [
    'one has its data back, which another has missed',
    { b: WITH_DATA, c: { ...WITH_DATA, emptiedVoters: ['b'] } },
    '3 of 5 voters have their data',
  ],
  ['one knows a leader', { b: { ...WITH_DATA, leader: 'c' } }, 'c is the leader'],
  ['one still follows it', { b: { ...WITH_DATA, leader: 'a' } }, 'retry in ten seconds'],
  ['one was recovered', { b: { ...WITH_DATA, clusterID: 'new' } }, 'another cluster'],
  ['one has not loaded its data', { b: { hasData: true } }, 'b has not loaded its data'],
  [
    'a majority depends on a corrupt server',
    { b: WITH_DATA, c: { hasData: true } },
    'c has not loaded',
  ],
  ['the server itself responds', { a: WITH_DATA }, 'a is running'],
])('decides whether recovery is allowed when %s', (_, statuses, reason) => {
  const responses = members.map((member) => {
    const reported = statuses[member.id];
    return {
      member,
      status: reported ? { ...EMPTY_STATUS, id: member.id, ...reported } : new Error(''),
    };
  });
  const found = findRecoveryBlocker({ id: 'a', ...LOG, members }, responses);
  expect(found).toEqual(reason && expect.stringContaining(reason));
});

it.each([
  ['completes a majority', ['a', 'b', 'c'], '2 of 3 voters have their data'],
  ['does not complete a majority', ['a', 'b', 'c', 'd'], 'c has a newer log'],
])('counts a nonvoter promoted in a newer log when its vote %s', (_, ids, reason) => {
  const { servers: newer } = voters(...ids);
  const older = newer.map((one) =>
    one.id === 'c' ? { ...one, suffrage: ServerSuffrage.Nonvoter } : one,
  );
  const c = { ...EMPTY_STATUS, ...WITH_DATA, id: 'c', lastIndex: 11, members: newer };
  const responses = older.map((member) => ({
    member,
    status: member.id === 'c' ? c : new Error(''),
  }));
  expect(findRecoveryBlocker({ id: 'a', ...LOG, members: older }, responses)).toMatch(reason);
});

it.each<[string, Partial<Survivor>, Partial<AdminStatus>, string | null]>([
  ['b has bootstrapped again', { knownVoters: ['b'] }, { ...BOOTSTRAPPED, isNew: true }, null],
  ['b was never readmitted', { knownVoters: ['b'] }, { isNew: true }, null],
  ['b was sent more entries', { knownVoters: ['b'] }, { isNew: true, lastIndex: 11 }, 'newer log'],
  ['the survivor was never readmitted', { isNew: true }, { emptiedVoters: ['a'] }, null],
  ['b is intact', { knownVoters: ['b'] }, {}, '2 of 2 voters'],
  [
    'b is a late initial voter',
    { knownVoters: [] },
    { ...BOOTSTRAPPED, isNew: true },
    '2 of 2 voters',
  ],
  ['the survivor is a late initial voter', { isNew: true }, {}, '2 of 2 voters'],
  ['the survivor has been readmitted', { isNew: false }, { emptiedVoters: ['a'] }, '2 of 2 voters'],
])('counts only the voters that would count in an election if %s', (_, own, other, reason) => {
  const two = members.slice(0, 2);
  const b = { ...EMPTY_STATUS, ...WITH_DATA, id: 'b', members: two, ...other };
  const responses = two.map((member) => ({
    member,
    status: member.id === 'b' ? b : new Error(''),
  }));
  const found = findRecoveryBlocker({ id: 'a', ...LOG, members: two, ...own }, responses);
  expect(found).toEqual(reason && expect.stringContaining(reason));
});

it('counts a directory without a server ID toward the majority', () => {
  const responses = members.map((member) => {
    const runs = member.id === 'b' || member.id === 'c';
    return {
      member,
      status: runs ? { ...EMPTY_STATUS, ...WITH_DATA, id: member.id } : new Error(''),
    };
  });
  expect(findRecoveryBlocker({ id: '', ...LOG, members }, responses)).toMatch('3 of 5 voters');
});

it.each([
  ['a', null],
  ['outsider', expect.stringContaining('2 of 3 voters')],
])('judges a directory without a server ID if a member refuses %s', (id, expected) => {
  const three = members.slice(0, 3);
  const unlisted = [{ id, address: 'elsewhere' }];
  const refusing = { ...EMPTY_STATUS, ...WITH_DATA, id: 'b', lastIndex: 5, unlisted };
  const responses = three.map((member) => ({
    member,
    status: member.id === 'b' ? refusing : new Error(''),
  }));
  const survivor = { ...LOG, id: '', clusterID: '', members: three };
  expect(findRecoveryBlocker(survivor, responses)).toEqual(expected);
});

it('does not treat a member that rejected the certificate as unreachable', () => {
  const responses = members.map((member) => ({ member, status: new NoStatusError('alert') }));
  expect(findRecoveryBlocker({ id: 'a', ...LOG, members }, responses)).toMatch(
    'may still be running',
  );
});

it('does not advise stopping a member without a status, whose log may be the newest', () => {
  const responses = members.map((member) => ({ member, status: new RaftOnlyError('no status') }));
  const blocker = findRecoveryBlocker({ id: 'a', ...LOG, members }, responses);
  expect(blocker).toMatch(/newest log.* follow \S+#recover-with-go-servers/);
  expect(blocker).not.toContain('stop it');
});

it('advises no other recovery if a member knows a leader', () => {
  const follower = { ...EMPTY_STATUS, ...WITH_DATA, id: 'c', leader: 'b' };
  const responses = members.map((member) => ({
    member,
    status: member.id === 'c' ? follower : new RaftOnlyError('no status'),
  }));
  expect(findRecoveryBlocker({ id: 'a', ...LOG, members }, responses)).toMatch(
    /^the cluster is working/,
  );
});

it('strips control characters from server-supplied text', () => {
  expect(printable('é\u001b[2J\r\n\u009b\u202eok')).toBe('é[2Jok');
});

it.each([
  ['has the newest log', 9, ServerSuffrage.Nonvoter, true],
  ['is outdated', 11, ServerSuffrage.Nonvoter, false],
  ['must be a voter', 9, null, false],
])(
  'tells a possible non-voter without an ID how to continue, if it %s',
  (_, lastIndex, suffrage, isTold) => {
    const listed = [
      ...members.slice(0, 3),
      ...(suffrage ? [{ id: 'n', address: 'n:1', suffrage }] : []),
    ];
    const b = { ...EMPTY_STATUS, ...WITH_DATA, id: 'b', lastIndex, members: listed };
    const responses = listed.map((member) => ({
      member,
      status: member.id === 'b' ? b : new Error(''),
    }));
    const found = findRecoveryBlocker({ id: '', ...LOG, members: listed }, responses);
    expect(found).toContain('2 of 3 voters have their data');
    expect(found?.includes('stop the other survivors')).toBe(isTold);
  },
);
