/**
 * A restore and `recoverCluster` both pair a state with members that its FSM was never told of. The
 * leader therefore appends its configuration again, before any command. Going through the log keeps
 * every FSM identical, including those of Go servers and older releases.
 *
 * Those append no such entry when they lead, and nothing marks a restored snapshot. So every new
 * leader repeats a configuration unless its log shows that no restore has followed it.
 *
 * The entry need not wait for a commit in this term (thesis §4.1), because it changes no quorum and
 * its predecessor is in a snapshot.
 */

import { moveIndexOf } from '../identity/moves.ts';
import { configurationProposal } from '../log/configuration-entries.ts';
import type { Proposal } from '../shared/input.ts';
import type { NodeState } from '../shared/node-state.ts';

/** Returns the entries that follow a leader's no-op. Call it before the no-op is appended. */
export function repeatedConfiguration(node: NodeState): Proposal[] {
  const { config, configurations, terms, snapshotIndex } = node;
  const { latest, latestIndex } = configurations;
  // Before protocol version 2, no FSM receives configurations.
  if (!config.fsmReceivesConfigurations || config.protocolVersion < 2) return [];
  if (terms.lastIndex >= snapshotIndex) {
    // Both leave an empty log or a gap, so the log cannot be unbroken since the configuration.
    if (latestIndex >= terms.firstContiguousIndex) return [];
    // The next entry of the move follows anyway, and this one would close the move too early.
    if (moveIndexOf(node) > 0) return [];
  }
  // The FSM has applied a snapshot's last entry. Index 1 is only a placeholder in a recovery.
  if (latestIndex === snapshotIndex && latestIndex > 1) return [];
  return [configurationProposal(latest, node.self, false)];
}
