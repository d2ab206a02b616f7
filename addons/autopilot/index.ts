/**
 * Automatic membership management for Raft nodes, following hashicorp/raft-autopilot.
 *
 * Autopilot tracks server health on the leader, promotes new servers to voters once they are
 * stable, and optionally removes dead servers. Call {@link newAutopilot} on every server with an
 * {@link ApplicationIntegration} that reports which servers are alive.
 *
 * @example
 * ```ts
 * import { type AutopilotServer, newAutopilot, serverStats } from 'quorate/autopilot';
 * import { makeCluster } from 'quorate/testing';
 *
 * await using cluster = await makeCluster(1);
 * const raft = await cluster.leader();
 * const { id, address } = raft.leaderWithID();
 * const self: AutopilotServer = { id, address, nodeStatus: 'alive' };
 * const autopilot = newAutopilot(raft, {
 *   autopilotConfig: () => ({ cleanupDeadServers: true }),
 *   knownServers: () => new Map([[id, self]]),
 *   fetchServerStats: () => serverStats(raft),
 *   removeFailedServer: () => {},
 * });
 * autopilot.start();
 * console.log('voters:', autopilot.numVoters());
 * await autopilot.stop();
 * ```
 * ```text
 * voters: 1
 * ```
 *
 * @experimental
 * @packageDocumentation
 */
export { type ApplicationIntegration, serverStats } from './application.ts';
export { Autopilot, type AutopilotOptions, newAutopilot } from './autopilot.ts';
export type { AutopilotConfig } from './config.ts';
export { type Promoter, type RaftChanges, StablePromoter } from './promoter.ts';
export type {
  AutopilotNodeStatus,
  AutopilotServer,
  AutopilotState,
  ServerHealth,
  ServerState,
  ServerStats,
} from './servers.ts';
