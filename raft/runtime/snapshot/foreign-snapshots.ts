import { RaftError } from '../../../internal/raft-error.ts';
import {
  isOwnSnapshot,
  mayStartLineage,
  type Owner,
  snapshotCheckFor,
  termToAdopt,
  wasGivenUp,
} from '../../core/identity/snapshot-owner.ts';
import type { ClusterID } from '../../core/shared/state-parts.ts';
import type { SnapshotMeta, SnapshotStore } from '../../ports/snapshot.ts';
import {
  IDENTITY,
  KEY_CURRENT_TERM,
  NEEDED_SNAPSHOT,
  RECOVERY,
  readRecord,
  readUint64,
  type StableStore,
} from '../../ports/stable.ts';
import { compareSnapshots, dataLossError } from '../log/usable-log.ts';
import type { NodeContext } from '../shared/context.ts';

/**
 * Throws if another cluster wrote one of the snapshots. Those from before a recovery may have any
 * ID, so the search ends at the recovery's snapshot, or where that snapshot may have been lost.
 */
function assertNoneForeign(newestFirst: readonly SnapshotMeta[], owner: Owner): void {
  let hasOwn = false;
  for (const meta of newestFirst) {
    if (!hasOwn && compareSnapshots(meta, owner.needed) < 0) return;
    if (!isOwnSnapshot(meta, owner)) {
      if (wasGivenUp(meta, owner)) return;
      const own = owner.clusterID === '' ? 'has no cluster ID' : `is in cluster ${owner.clusterID}`;
      const text =
        `snapshot ${meta.id} belongs to cluster ${meta.clusterID}, but this server ${own}: ` +
        'give each Raft node its own snapshot directory, and move that snapshot to its owner';
      throw new RaftError('ERR_SNAPSHOT_PATH', text);
    }
    if (mayStartLineage(meta)) return;
    hasOwn = true;
  }
}

/**
 * Rejects with `ERR_SNAPSHOT_PATH` if a running node's store has a snapshot of another cluster. Call
 * it before storing a snapshot, which makes the store delete older ones, of any cluster.
 *
 * @param clusterID the leader's ID, for a node that has none yet
 */
export async function assertNoForeignSnapshots(
  { dependencies, node }: NodeContext,
  clusterID: ClusterID = '',
): Promise<void> {
  const needed = { index: node.snapshotIndex, term: node.snapshotTerm };
  const stored = await dependencies.snaps.list();
  assertNoneForeign(stored, {
    clusterID: node.clusterID || clusterID,
    serverID: node.self.id,
    needed,
  });
}

/**
 * Rejects with `ERR_SNAPSHOT_PATH` if `snaps` has a snapshot of another cluster than `stable`. It
 * writes nothing.
 */
export async function assertStoresOfOneCluster(
  stable: StableStore,
  snaps: Pick<SnapshotStore, 'list'>,
): Promise<void> {
  const { clusterID, serverID } = await readRecord(stable, IDENTITY);
  if (snapshotCheckFor(clusterID) !== 'cluster-id') return;
  const needed = await readRecord(stable, NEEDED_SNAPSHOT);
  const isRecovering = (await readRecord(stable, RECOVERY)) !== null;
  assertNoneForeign(await snaps.list(), { clusterID, serverID, needed, isRecovering });
}

/**
 * Rejects with `ERR_STATE_CORRUPT` if the server is about to use a snapshot that a recovery gave up.
 * Such a snapshot fits the log, but has another state than the one that the log continues.
 */
export async function assertNotGivenUp(
  stable: StableStore,
  snapshot: SnapshotMeta | null,
): Promise<void> {
  if (snapshot === null || !wasGivenUp(snapshot, await readRecord(stable, IDENTITY))) return;
  const reason = `a recovery gave up snapshot ${snapshot.id}, and its replacement is missing`;
  throw dataLossError({ reason });
}

/**
 * Rejects with `ERR_STATE_CORRUPT` if a server that has no cluster ID yet cannot have stored the
 * newest snapshot, because it never reached that term. It writes nothing.
 */
export async function assertSnapshotTermReached(
  stable: StableStore,
  snaps: Pick<SnapshotStore, 'list'>,
): Promise<void> {
  if (snapshotCheckFor((await readRecord(stable, IDENTITY)).clusterID) !== 'term') return;
  const [newest] = await snaps.list();
  if (newest === undefined) return;
  const neededTerm = termToAdopt(newest);
  if (neededTerm === null) return;
  const currentTerm = await readUint64(stable, KEY_CURRENT_TERM);
  if (currentTerm >= neededTerm) return;
  const text =
    `current term ${currentTerm} is below ${neededTerm}, the term of snapshot ${newest.id}: ` +
    'the stable store was deleted, or another Raft node uses the same snapshot directory';
  throw new RaftError('ERR_STATE_CORRUPT', text);
}
