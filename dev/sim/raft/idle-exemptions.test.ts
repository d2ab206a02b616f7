import { expect, it } from 'vitest';
import { RaftError } from '../../../internal/raft-error.ts';
import { Configuration } from '../../../raft/configuration.ts';
import { ErrLeadershipLost } from '../../../raft/errors.ts';
import { exemptionForData, exemptionForLoss, exemptionForOldID } from './idle-exemptions.ts';

const VOTERS = new Configuration(['a', 'b', 'c'].map((id) => ({ id, address: id })));
const NEWCOMER = { bothHaveClusterID: false, mayBeUnrecorded: false, hasOrphanedEntries: false };
const notReady = (text: string) => new RaftError('ERR_SERVER_NOT_READY', text);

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
  const mismatch = notReady('server "d" belongs to cluster 0a.');
  expect(exemptionForOldID(mismatch, '0a')).toBe('old-cluster-id');
  expect(exemptionForOldID(mismatch, '0b')).toBeNull();
  expect(exemptionForOldID(notReady('no response'), '0a')).toBeNull();
  expect(exemptionForOldID(ErrLeadershipLost, '0a')).toBeNull();
});

it.each([
  [{}, null, null],
  [{ mayBeUnrecorded: true }, 'unrecorded-join', 'unrecorded-join'],
  [{ hasOrphanedEntries: true }, null, 'interrupted-join'],
  [{ mayBeUnrecorded: true, hasOrphanedEntries: true, bothHaveClusterID: true }, null, null],
])('excuses refused data only if its origin cannot be verified (%j)', (known, ...expected) => {
  const errors = [
    notReady('expected an empty server, found entries up to 5'),
    notReady('its entry 5 conflicts. Run "quorate reset DIR"'),
    notReady('no response'),
  ];
  const exemptions = errors.map((error) => exemptionForData(error, { ...NEWCOMER, ...known }));
  expect(exemptions).toEqual([...expected, null]);
});
