/**
 * A restore and `recoverCluster` both pair a state with members that its FSM was never told of. The
 * leader therefore appends its configuration again, before any command. Going through the log keeps
 * every FSM identical, including those of Go servers and older releases.
 *
 * The entry need not wait for a commit in this term (thesis §4.1), because it changes no quorum and
 * its predecessor is in a snapshot.
 */
import type { Proposal } from '../input.ts';
import { configurationProposal } from '../membership/configuration-entries.ts';
import type { NodeState } from '../node-state.ts';

/** Returns the entries that follow a leader's no-op. Call it before the no-op is appended. */
export function repeatedConfiguration(node: NodeState): Proposal[] {
  const { config, configurations, terms, snapshotIndex } = node;
  const { latest, latestIndex } = configurations;
  // Before protocol version 2, no FSM receives configurations.
  if (!config.fsmReceivesConfigurations || config.protocolVersion < 2) return [];
  // Both leave an empty log. Nothing else marks their snapshot, which another leader may have sent.
  if (terms.lastIndex > 0) return [];
  // The FSM has applied a snapshot's last entry. Index 1 is only a placeholder in a recovery.
  if (latestIndex === snapshotIndex && latestIndex > 1) return [];
  return [configurationProposal(latest, node.self, false)];
}
