import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import type { Random } from '../../../internal/random.ts';
import type { Configuration } from '../../configuration.ts';
import { type Log, LogType } from '../../ports/log.ts';
import type { RPCHeader } from '../../ports/messages.ts';
import { CLUSTER_ID_LENGTH } from '../../ports/stable.ts';
import type { Effects } from '../shared/effect.ts';
import { type NodeState, setClusterID, setProposedClusterID } from '../shared/node-state.ts';
import type { ClusterID, Progress, ProposedClusterID } from '../shared/state-parts.ts';

const PREFIX = 'cluster-id=';
const NOOP_DATA = new RegExp(`^${PREFIX}([0-9a-f]{${CLUSTER_ID_LENGTH}})$`);
const NOOP_DATA_BYTES = PREFIX.length + CLUSTER_ID_LENGTH;
const HALF_LENGTH = CLUSTER_ID_LENGTH / 2;

/** 32 random bits as 8 hex digits. */
function hexDigits(random: Random): string {
  const bits = Math.floor(random.next() * 2 ** 32);
  return bits.toString(16).padStart(8, '0');
}

/**
 * Returns the payload for a new leader's no-op: a new cluster ID if the cluster has none. Only a
 * leader is sure to have all committed entries, so only a leader can tell that no ID was proposed.
 * Bootstrap cannot generate the ID, because several servers may be bootstrapped with the same
 * configuration. Without the whole log, `late-cluster-id.ts` applies.
 */
export function firstNoopData(node: NodeState): Uint8Array | null {
  const isWholeLog = node.terms.firstIndex === 1 && node.snapshotIndex === 0;
  if (node.clusterID !== '' || node.proposedClusterID !== null || !isWholeLog) return null;
  return clusterIDData(node, '');
}

/** Returns the payload of a no-op that proposes `clusterID`, or a random ID if that is empty. */
export function clusterIDData({ random }: NodeState, clusterID: ClusterID): Uint8Array {
  return utf8(PREFIX + (clusterID || hexDigits(random) + hexDigits(random)));
}

/** Returns the cluster ID in a header, or null unless it has a well-formed one. */
export function clusterIDOf({ clusterID }: RPCHeader): ClusterID | null {
  if (clusterID?.length !== CLUSTER_ID_LENGTH) return null;
  return NOOP_DATA.exec(PREFIX + utf8ToString(clusterID))?.[1] ?? null;
}

/** Returns the ID to store with a leader's snapshot. A server that has none takes the leader's. */
export function clusterIDOfInstall(node: NodeState, header: RPCHeader): ClusterID {
  return node.clusterID || utf8ToString(header.clusterID ?? null);
}

/** Half of a cluster ID: the top 32 bits of FNV-1a over `values`. */
function hashDigits(...values: readonly unknown[]): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of utf8(JSON.stringify(values))) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return (hash >> 32n).toString(16).padStart(HALF_LENGTH, '0');
}

/**
 * Returns the half of a cluster ID that a recovery keeps unless it gives up entries. It is the
 * second half, because the CLI abbreviates an ID to the first.
 */
export function lineageOf(clusterID: ClusterID): string {
  return clusterID.slice(-HALF_LENGTH).padStart(HALF_LENGTH, '0');
}

/** Returns the lineage that a sole survivor starts when it gives up the entries up to `index`. */
export function lineageAfterLoss({ servers }: Configuration, index: number): string {
  return hashDigits(index, ...servers.map(({ id }) => id), 'loss');
}

/**
 * Derives the cluster ID for `recoverCluster`. A sole survivor always gets a new ID. For several
 * servers, the ID depends only on the lineage and the server IDs, so that they agree however many
 * attempts each has made.
 *
 * @param index the index of the recovery snapshot, which tells apart clusters that had no ID
 * @param hasLoss true if a sole survivor gives up entries
 */
export function recoveredClusterID(
  old: ClusterID,
  configuration: Configuration,
  index: number,
  hasLoss = false,
): ClusterID {
  const ids = configuration.servers.map(({ id }) => id).sort();
  const lineage = hasLoss ? lineageAfterLoss(configuration, index) : lineageOf(old);
  if (ids.length === 1) return hashDigits(lineage, old, index, ids) + lineage;
  // Another server in the list may know an ID that this one never learned, and would reject it.
  return old === '' ? '' : hashDigits(lineage, ids) + lineage;
}

/** Returns the cluster ID that an entry proposes, or null. */
export function parseProposedClusterID({ index, type, data }: Log): ProposedClusterID | null {
  if (type !== LogType.LogNoop || data?.length !== NOOP_DATA_BYTES) return null;
  const clusterID = NOOP_DATA.exec(utf8ToString(data))?.[1];
  return clusterID === undefined ? null : { index, clusterID };
}

/** Records the cluster ID proposed by a newly appended entry, if any. */
export function trackClusterID(node: NodeState, entry: Log): void {
  const proposed = node.proposedClusterID === null ? parseProposedClusterID(entry) : null;
  if (proposed !== null) setProposedClusterID(node, proposed);
}

/** Discards the proposed ID if truncating the log at `from` removed its entry. */
export function truncateClusterID(node: NodeState, from: number): void {
  if ((node.proposedClusterID?.index ?? 0) >= from) setProposedClusterID(node, null);
}

/** Adopts the proposed ID once its entry is committed. */
export function commitClusterID(node: NodeState, out: Effects): void {
  const { proposedClusterID: proposed } = node;
  if (proposed === null || proposed.index > node.commitIndex) return;
  if (node.clusterID === '') adoptClusterID(node, proposed.clusterID, out);
  setProposedClusterID(node, null);
}

/**
 * Adopts the ID of the leader that has sent this server its first entries. The entry that proposes
 * it may come much later, and until then the next leader would take those for another cluster's.
 */
export function adoptLeaderClusterID(node: NodeState, header: RPCHeader, out: Effects): void {
  const clusterID = clusterIDOf(header);
  if (node.clusterID === '' && clusterID !== null) adoptClusterID(node, clusterID, out);
}

/**
 * True while a member that does not respond must get no snapshot. Its empty replacement may have its
 * address by now, and would install it. Without a cluster ID, its join would then be refused.
 */
export function withholdsSnapshot(node: NodeState, peer: Progress): boolean {
  return node.clusterID === '' && peer.join.phase === null && peer.heartbeatFailures > 0;
}

/** Persists a cluster ID and includes it in all subsequent messages. A missing one changes nothing. */
export function adoptClusterID(node: NodeState, clusterID: ClusterID, out: Effects): void {
  if (clusterID === '' || node.clusterID === clusterID) return;
  setClusterID(node, clusterID);
  node.logger.info({ 'cluster-id': clusterID }, 'server belongs to cluster');
  out.push({ kind: 'persistClusterID', clusterID });
}
