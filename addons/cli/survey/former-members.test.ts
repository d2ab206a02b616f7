import { expect, it } from 'vitest';
import { voters } from '../../../dev/fixtures/core.ts';
import { ServerSuffrage } from '../../../index.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { DISKLESS_WORKER_PREFIX } from '../../admin/diskless-workers.ts';
import { EMPTY_STATUS } from '../../admin/empty-status.ts';
import { findRecoveryBlocker } from '../recovery-checks.ts';
import { statusOf } from './former-members.ts';

const { servers: members } = voters('a', 'b', 'c');
const REPLACEMENT: AdminStatus = {
  ...EMPTY_STATUS,
  id: 'x',
  clusterID: 'ours',
  role: 'Follower',
  hasData: true,
  lastIndex: 20,
  lastTerm: 3,
  leader: 'y',
  members: voters('x', 'y', 'z').servers,
};
const WITH_SURVIVOR = { members: voters('a', 'x', 'y').servers };

it.each<[string, string, Partial<AdminStatus>, string | null]>([
  ['has a leader', 'ours', WITH_SURVIVOR, 'y is the leader: start this server normally'],
  ['no longer lists the survivor', 'ours', {}, 'y is the leader: a is no longer a member'],
  ['completes a majority', 'ours', { ...WITH_SURVIVOR, leader: '' }, '2 of 3 voters'],
  ['has a newer log', 'ours', { leader: '' }, 'x has a newer log'],
  ['has no cluster ID, like the survivor', '', { clusterID: '' }, 'may have replaced'],
  ['has a cluster ID, unlike the survivor', '', {}, 'may have replaced'],
  ['has no cluster ID, unlike the survivor', 'ours', { clusterID: '' }, 'may have replaced'],
  [
    'still lists the member',
    'ours',
    { members, leader: '', lastIndex: 10 },
    'b may still be running',
  ],
  ['lists the member, and is ahead', 'ours', { members, leader: '' }, 'x has a newer log'],
  ['has an older log', 'ours', { leader: '', lastIndex: 5 }, null],
  ['belongs to another cluster', 'ours', { clusterID: 'theirs' }, null],
  ['is a diskless worker', 'ours', { id: `${DISKLESS_WORKER_PREFIX}x`, leader: '' }, null],
  ['is empty', '', { ...EMPTY_STATUS, id: 'x' }, null],
])("checks an unknown server at a member's address that %s", (_, clusterID, fields, reason) => {
  const survivor = { id: 'a', clusterID, lastIndex: 10, lastTerm: 3, members };
  const response = { kind: 'status', status: { ...REPLACEMENT, ...fields } } as const;
  const responses = members.map((member) => ({
    member,
    status:
      member.id === 'b' ? statusOf({ ...member, via: '', response }, survivor) : new Error(''),
  }));
  expect(findRecoveryBlocker(survivor, responses)).toEqual(
    reason && expect.stringContaining(reason),
  );
});

it.each<[string, Partial<AdminStatus>, string | null]>([
  ['lists the survivor', WITH_SURVIVOR, 'x has a newer log'],
  ["has dropped this cluster's addresses", {}, null],
  ['has an older log', { ...WITH_SURVIVOR, lastIndex: 5, leader: '' }, null],
  ['has lost its data', { ...EMPTY_STATUS, id: 'x' }, null],
])('checks an unlisted sender that %s', (_, fields, reason) => {
  const member = { id: 'x', address: 'x:1', suffrage: ServerSuffrage.Voter };
  const survivor = {
    id: 'a',
    clusterID: '',
    lastIndex: 10,
    lastTerm: 3,
    members,
    unlisted: [member],
  };
  const response = {
    kind: 'status',
    status: { ...REPLACEMENT, ...fields, address: 'x:1' },
  } as const;
  const status = statusOf({ ...member, via: '', response }, survivor);
  expect(findRecoveryBlocker(survivor, [{ member, status }])).toEqual(
    reason && expect.stringContaining(reason),
  );
});

it('does not take an unlisted sender that has lost its data for another server', () => {
  const sender = { id: 'x', address: 'x:1' };
  const survivor = { id: 'a', clusterID: '', lastIndex: 10, lastTerm: 3, members };
  const response = { kind: 'status', status: { ...EMPTY_STATUS, ...sender } } as const;
  const queried = { ...sender, via: '', response };
  expect(statusOf(queried, { ...survivor, unlisted: [sender] })).toBe(response.status);
});
