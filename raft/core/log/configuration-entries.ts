import { type Configuration, hasVote, inConfiguration } from '../../configuration.ts';
import { encodeConfiguration, encodePeers, type PeerEncoder } from '../../configuration-codec.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { trackClusterID, truncateClusterID } from '../identity/cluster-id.ts';
import { readdressedVoters } from '../identity/moves.ts';
import { configurationOf } from '../shared/configuration-of.ts';
import type { Effects } from '../shared/effect.ts';
import type { Proposal } from '../shared/input.ts';
import type { NodeState } from '../shared/node-state.ts';

/**
 * Updates the configurations and former members from an appended entry. A configuration takes
 * effect as soon as it is appended (§6), and implies that its predecessor is committed. Returns
 * true for a configuration entry.
 */
export function trackConfiguration(
  node: Pick<NodeState, 'self' | 'configurations' | 'formerMembers'>,
  entry: Log,
): boolean {
  const { configurations, formerMembers } = node;
  formerMembers.mergeFromNoop(entry);
  const configuration = configurationOf(node, entry);
  if (configuration === null) return false;
  formerMembers.recordRemovals(configurations.latest, configuration, entry.index);
  const earlier = configurations.addressChanges.filter(
    (index) => index === configurations.latestIndex,
  );
  const isMove = readdressedVoters(configurations.latest, configuration).length > 0;
  configurations.addressChanges = isMove ? [...earlier, entry.index] : earlier;
  configurations.committed = configurations.latest;
  configurations.committedIndex = configurations.latestIndex;
  configurations.latest = configuration;
  configurations.latestIndex = entry.index;
  return true;
}

/** Tracks the terms, configurations and proposed cluster ID of newly appended entries. */
export function trackEntries(node: NodeState, entries: readonly Log[]): void {
  for (let at = 0; at < entries.length;) {
    const first = at;
    const term = entries[first]?.term ?? 0;
    while (at < entries.length && entries[at]?.term === term) at += 1;
    const firstIndex = (entries[0]?.index ?? 0) + first;
    node.terms.append(firstIndex, firstIndex + (at - first) - 1, term);
  }
  for (const entry of entries) {
    if (entry.type === LogType.LogCommand) continue;
    if (trackConfiguration(node, entry)) node.addresses.clear();
    trackClusterID(node, entry);
  }
}

/**
 * Truncates the log at `from`, and drops the metadata of the deleted entries. Falls back to the
 * committed configuration if the latest is gone.
 */
export function truncateLog(node: NodeState, from: number): void {
  node.terms.truncateFrom(from);
  truncateClusterID(node, from);
  const { configurations } = node;
  if (configurations.latestIndex < from) return;
  configurations.latest = configurations.committed;
  configurations.latestIndex = configurations.committedIndex;
  node.addresses.clear();
}

/** Deletes the whole log when it is inconsistent with a snapshot. */
export function dropLog(node: NodeState, out: Effects): void {
  truncateLog(node, 0);
  node.logger.info({}, 'removing all old logs from log store');
  out.push({ kind: 'dropLog' });
}

/** Marks the latest configuration as committed once the commit index reaches it. */
export function commitConfiguration(node: NodeState): void {
  const { configurations } = node;
  if (configurations.latestIndex > node.commitIndex) return;
  configurations.committed = configurations.latest;
  configurations.committedIndex = configurations.latestIndex;
}

/** Persists the former members before compaction can delete the entries they were derived from. */
export function saveFormerMembers({ formerMembers }: NodeState, out: Effects): void {
  if (!formerMembers.isDirty) return;
  formerMembers.isDirty = false;
  out.push({ kind: 'persistFormerMembers', list: formerMembers.list });
}

/**
 * Returns 'removed' or 'demoted' if a configuration committed after index `before` did that to this
 * leader, and null otherwise. A demoted server is still a member and continues as a follower.
 */
export function ownSuffrageChange(node: NodeState, before: number): 'removed' | 'demoted' | null {
  const { committed, committedIndex, latestIndex } = node.configurations;
  if (committedIndex !== latestIndex || committedIndex <= before) return null;
  if (hasVote(committed, node.self.id)) return null;
  return inConfiguration(committed, node.self.id) ? 'demoted' : 'removed';
}

/**
 * The log entry for a configuration.
 *
 * @param isLegacy true to store only the addresses of voters, as old protocol versions do
 */
export function configurationProposal(
  configuration: Configuration,
  self: PeerEncoder,
  isLegacy: boolean,
): Proposal {
  return {
    type: isLegacy ? LogType.LogRemovePeerDeprecated : LogType.LogConfiguration,
    data: isLegacy ? encodePeers(configuration, self) : encodeConfiguration(configuration),
    extensions: null,
  };
}
