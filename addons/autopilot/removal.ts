import { requireSync } from '../../internal/callbacks.ts';
import { majorityOf } from '../../raft/internal.ts';
import type { AutopilotConfig } from './config.ts';
import type { Promoter } from './promoter.ts';
import { type AutopilotState, hasVotingRights, type ServerState } from './servers.ts';

/**
 * A server is dead only if neither the application nor the leader can reach it: gossip may be
 * blocked while Raft works, or may not have discovered any members yet.
 */
function isDead(
  { server, state, sinceLastContact }: ServerState,
  config: AutopilotConfig,
): boolean {
  return (
    state !== 'leader' &&
    server.nodeStatus !== 'alive' &&
    sinceLastContact > config.lastContactThreshold
  );
}

/** True if the application does not expect the server to come back. */
export function hasLeft({ server }: ServerState): boolean {
  return server.nodeStatus !== 'failed';
}

/** Sorts servers that have left first, then non-voters before voters. */
function removalOrder(a: ServerState, b: ServerState): number {
  return (
    Number(hasLeft(b)) - Number(hasLeft(a)) ||
    Number(hasVotingRights(a)) - Number(hasVotingRights(b)) ||
    (a.server.id < b.server.id ? -1 : 1)
  );
}

/**
 * Returns the dead servers to remove in this round, in order. Keeps a majority of the voters, and
 * at least `minQuorum`. Go: `pruneDeadServers`, `adjudicateRemoval`, which does not count voters
 * unknown to the application.
 */
export function planRemovals(
  config: AutopilotConfig,
  state: AutopilotState,
  promoter: Promoter,
): ServerState[] {
  if (!config.cleanupDeadServers) return [];
  const dead = [...state.servers.values()].filter((server) => isDead(server, config));
  const allowed = promoter.filterFailedServerRemovals?.(config, state, dead) ?? dead;
  requireSync('promoter.filterFailedServerRemovals', allowed);
  const minVoters = Math.max(config.minQuorum, majorityOf(state.voters.length));
  let votersLeft = state.voters.length;
  return dead
    .filter((server) => allowed.includes(server))
    .sort(removalOrder)
    .filter((server) => {
      if (!hasVotingRights(server)) return true;
      if (votersLeft <= minVoters) return false;
      votersLeft -= 1;
      return true;
    });
}
