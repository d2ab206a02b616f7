import type { ServerID } from '../../index.ts';
import type { AutopilotConfig } from './config.ts';
import { isStable } from './health.ts';
import type { AutopilotState, ServerState } from './servers.ts';

/**
 * The changes that a {@link Promoter} requests. Servers that already have the requested role are
 * ignored. Go: `RaftChanges`.
 *
 * @experimental
 */
export interface RaftChanges {
  /** The servers to promote to voters. Default: none. */
  readonly promotions?: readonly ServerID[];
  /** The servers to demote to non-voters. Default: none. */
  readonly demotions?: readonly ServerID[];
  /** The desired leader. Default: the current leader. */
  readonly leader?: ServerID;
}

/**
 * Chooses the voters and the leader. Autopilot decides when to apply the changes, and skips any
 * that would risk the quorum. Go: `Promoter`.
 *
 * @experimental
 */
export interface Promoter {
  /** Returns the desired changes. Called on the leader during each reconciliation. */
  calculatePromotionsAndDemotions(config: AutopilotConfig, state: AutopilotState): RaftChanges;
  /** Returns the dead servers that may be removed. Default: all. */
  filterFailedServerRemovals?(
    config: AutopilotConfig,
    state: AutopilotState,
    dead: readonly ServerState[],
  ): readonly ServerState[];
}

/**
 * Promotes every stable server, and never demotes or transfers leadership. Go: `StablePromoter`.
 *
 * @experimental
 */
export class StablePromoter implements Promoter {
  /** Returns all stable non-voters as promotions. */
  calculatePromotionsAndDemotions(config: AutopilotConfig, state: AutopilotState): RaftChanges {
    const stable = [...state.servers.values()].filter(
      (server) => server.state === 'non-voter' && isStable(server.health, config),
    );
    return { promotions: stable.map(({ server }) => server.id) };
  }
}
