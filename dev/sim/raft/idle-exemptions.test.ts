import { expect, it } from 'vitest';
import { RaftError } from '../../../internal/raft-error.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { ErrLeadershipLost } from '../../../raft/errors.ts';
import { exemptionForLoss, exemptionForRefusal } from './idle-exemptions.ts';

const VOTERS = new Configuration(['a', 'b', 'c'].map((id) => ({ id, address: id })));
const NEWCOMER = {
  hasGoServers: true,
  isAfterRecovery: false,
  onlyOneHasClusterID: false,
  neitherHasClusterID: false,
  hasOrphanedEntries: false,
  oldClusterID: null,
};

it.each([
  { kind: 'transfer leadership to', id: 'b', survivors: ['a', 'b'], expected: null },
  { kind: 'transfer leadership to', id: 'c', survivors: ['a', 'b'], expected: 'target-lost' },
  { kind: 'add', id: 'd', survivors: ['a', 'b', 'd'], expected: null },
  { kind: 'add', id: 'd', survivors: ['a', 'd'], expected: 'quorum-lost' },
  { kind: 'remove', id: 'c', survivors: ['a', 'b'], expected: null },
  { kind: 'remove', id: 'b', survivors: ['a', 'b'], expected: 'quorum-lost' },
] as const)('returns $expected for $kind $id if $survivors survive', (row) => {
  expect(exemptionForLoss(row, VOTERS, row.survivors)).toBe(row.expected);
});

it('excuses only the cluster mismatch of a server from before a recovery', () => {
  const old = { ...NEWCOMER, oldClusterID: '0a' };
  const mismatch = new RaftError('ERR_SERVER_NOT_READY', 'server "d" belongs to cluster 0a.');
  const timeout = new RaftError('ERR_SERVER_NOT_READY', 'no response');
  expect(exemptionForRefusal(mismatch, old)).toBe('old-cluster-id');
  expect(exemptionForRefusal(timeout, old)).toBeNull();
  expect(exemptionForRefusal(ErrLeadershipLost, old)).toBeNull();
  expect(exemptionForRefusal(mismatch, { ...old, oldClusterID: '0b' })).toBeNull();
  expect(exemptionForRefusal(mismatch, { ...old, oldClusterID: null })).toBeNull();
});

it.each([
  [{}, null],
  [{ onlyOneHasClusterID: true }, 'no-cluster-id'],
  [{ onlyOneHasClusterID: true, hasGoServers: false }, null],
  [{ onlyOneHasClusterID: true, hasGoServers: false, isAfterRecovery: true }, 'no-cluster-id'],
  [{ neitherHasClusterID: true, hasOrphanedEntries: true, hasGoServers: false }, null],
  [{ neitherHasClusterID: true }, null],
  [{ hasOrphanedEntries: true }, null],
  [{ neitherHasClusterID: true, hasOrphanedEntries: true }, 'interrupted-join'],
])('excuses refused data only if its origin cannot be verified (%j)', (known, expected) => {
  const newcomer = { ...NEWCOMER, ...known };
  const refusal = new RaftError('ERR_SERVER_NOT_READY', 'Run "quorate reset DIR" on that server');
  const timeout = new RaftError('ERR_SERVER_NOT_READY', 'no response');
  const notEmpty = new RaftError('ERR_SERVER_NOT_READY', 'expected an empty server');
  expect(exemptionForRefusal(notEmpty, newcomer)).toBe(expected);
  expect(exemptionForRefusal(refusal, newcomer)).toBe(expected);
  expect(exemptionForRefusal(timeout, newcomer)).toBeNull();
});
