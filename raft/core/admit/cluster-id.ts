import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import type { Random } from '../../../internal/random.ts';
import type { Configuration } from '../../configuration.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { CLUSTER_ID_LENGTH } from '../../ports/stable.ts';
import type { Effects } from '../effect.ts';
import { type NodeState, setClusterID } from '../node-state.ts';
import type { ClusterID, ProposedClusterID } from '../state-parts.ts';

const PREFIX = 'cluster-id=';
const NOOP_DATA = new RegExp(`^${PREFIX}([0-9a-f]{${CLUSTER_ID_LENGTH}})$`);
const NOOP_DATA_BYTES = PREFIX.length + CLUSTER_ID_LENGTH;

/** 32 random bits as 8 hex digits. */
function hexDigits(random: Random): string {
  const bits = Math.floor(random.next() * 2 ** 32);
  return bits.toString(16).padStart(8, '0');
}

/**
 * The data of a new leader's no-op: a new cluster ID if the cluster has none. Only a leader knows
 * that no entry has proposed one, because it has all committed entries. Bootstrapping creates none,
 * because several servers may be bootstrapped with the same configuration.
 */
export function firstNoopData(node: NodeState): Uint8Array | null {
  const isWholeLog = node.terms.firstIndex === 1 && node.snapshotIndex === 0;
  if (node.clusterID !== '' || node.proposedClusterID !== null || !isWholeLog) return null;
  return utf8(PREFIX + hexDigits(node.random) + hexDigits(node.random));
}

/**
 * The cluster ID after `recoverCluster`. All servers recovered with the same configuration compute
 * the same ID, and reject servers that were not recovered. FNV-1a over the old ID and the sorted
 * server ids. A cluster without an ID stays without one.
 */
export function recoveredClusterID(old: ClusterID, { servers }: Configuration): ClusterID {
  if (old === '') return '';
  let hash = 0xcbf29ce484222325n;
  const ids = servers.map(({ id }) => id).sort();
  for (const byte of utf8(JSON.stringify([old, ...ids]))) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash.toString(16).padStart(16, '0');
}

/** The cluster ID that an entry proposes; null for an entry that proposes none. */
export function proposedIn({ index, type, data }: Log): ProposedClusterID | null {
  if (type !== LogType.LogNoop || data?.length !== NOOP_DATA_BYTES) return null;
  const clusterID = NOOP_DATA.exec(utf8ToString(data))?.[1];
  return clusterID === undefined ? null : { index, clusterID };
}

/** Remembers the cluster ID that a new entry of the log proposes. */
export function noteClusterID(node: NodeState, entry: Log): void {
  node.proposedClusterID ??= proposedIn(entry);
}

/** The log was truncated at `from`: forgets an ID that was proposed there or later. */
export function truncateClusterID(node: NodeState, from: number): void {
  if ((node.proposedClusterID?.index ?? 0) >= from) node.proposedClusterID = null;
}

/** The commit index advanced: adopts a proposed ID that is now committed. */
export function settleClusterID(node: NodeState, out: Effects): void {
  const { proposedClusterID: proposed } = node;
  if (proposed === null || proposed.index > node.commitIndex) return;
  node.proposedClusterID = null;
  if (node.clusterID === '') adoptClusterID(node, proposed.clusterID, out);
}

/** Joins this server to the cluster: all its messages carry the ID from now on. */
export function adoptClusterID(node: NodeState, clusterID: ClusterID, out: Effects): void {
  if (node.clusterID === clusterID) return;
  setClusterID(node, clusterID);
  node.log.info({ 'cluster-id': clusterID }, 'server belongs to cluster');
  out.push({ kind: 'persistClusterID', clusterID });
}
