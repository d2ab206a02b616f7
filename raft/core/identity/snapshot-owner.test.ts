import { expect, it } from 'vitest';
import { Configuration } from '../../configuration.ts';
import type { SnapshotMeta } from '../../ports/snapshot.ts';
import { recoveredClusterID } from './cluster-id.ts';
import { isOwnSnapshot, snapshotCheckFor, termToAdopt, wasGivenUp } from './snapshot-owner.ts';

const [X, Y] = ['0123456789abcdef', 'fedcba9876543210'];
const INDEX = 9;
const ALONE = new Configuration([{ id: 'a', address: 'a:1' }]);
const RECOVERED = recoveredClusterID(X, ALONE, INDEX);
const AFTER_LOSS = recoveredClusterID(X, ALONE, INDEX, true);

function snapshotOf(clusterID: string): SnapshotMeta {
  const position = { index: INDEX, term: 3, configurationIndex: INDEX };
  const meta = { ...position, version: 1, id: 's', configuration: ALONE, peers: null, size: 0 };
  return { ...meta, ...(clusterID !== '' && { clusterID }) };
}

it.each([
  // The snapshot, the server's ID, the snapshot's ID, whether it is its own, and whether given up.
  ['of its cluster', X, X, true, false],
  ['from Go', X, '', true, false],
  ['from Go, without an ID of its own', '', '', true, false],
  ['from Go, after a loss', AFTER_LOSS, '', true, false],
  ['of another cluster', X, Y, false, false],
  ['with an ID, without one of its own', '', X, false, false],
  ['from before a recovery', RECOVERED, X, true, false],
  ['of a recovery that it has not recorded yet', X, AFTER_LOSS, true, false],
  ['that a recovery gave up', AFTER_LOSS, X, false, true],
])('judges a snapshot %s', (_, clusterID, written, isOwn, isGivenUp) => {
  const owner = { clusterID, serverID: 'a', needed: { index: 0, term: 0 } };
  expect(isOwnSnapshot(snapshotOf(written), owner)).toBe(isOwn);
  expect(wasGivenUp(snapshotOf(written), owner)).toBe(isGivenUp);
});

it('checks only the term of a server without an ID, and only against a snapshot with one', () => {
  expect([X, ''].map(snapshotCheckFor)).toEqual(['cluster-id', 'term']);
  expect([X, ''].map(snapshotOf).map(termToAdopt)).toEqual([3, null]);
});
