import type { MaybePromise, RaftNode, ServerID } from '../../index.ts';
import { type Clock, systemClock } from '../../internal/time/clock.ts';
import { checkComponents, RaftState } from '../../raft/internal.ts';
import type { AutopilotConfig } from './config.ts';
import type { AutopilotServer, AutopilotState, ServerStats } from './servers.ts';

/**
 * The callbacks that connect autopilot to your application. Go: `ApplicationIntegration`.
 *
 * @experimental
 */
export interface ApplicationIntegration {
  /** Returns the autopilot settings. Called before each round, so they can change at runtime. */
  autopilotConfig(): Partial<AutopilotConfig>;
  /**
   * Returns all servers known to the application, for example from gossip, including failed ones.
   */
  knownServers(): ReadonlyMap<ServerID, AutopilotServer>;
  /**
   * Fetches a server's {@link serverStats}. If the call fails or takes more than half the update
   * interval, the previous stats are reused, with `lastContact` increased by the elapsed time. Go
   * fetches all servers in one call.
   *
   * @param signal aborted when the result is no longer needed
   */
  fetchServerStats(server: AutopilotServer, signal: AbortSignal): MaybePromise<ServerStats>;
  /**
   * Tells the application to forget a dead server that it still reports as `failed`. Once
   * `knownServers()` omits the server, the next round removes it from the cluster.
   */
  removeFailedServer(server: AutopilotServer): MaybePromise<void>;
  /** Receives each new state, for metrics. A returned promise is not awaited. Default: does nothing. */
  notifyState?(state: AutopilotState): void;
}

/**
 * Returns this server's stats, for responding to the leader's `fetchServerStats`. No Go equivalent.
 *
 * @param raft the local node
 * @param clock the node's clock. Default: the system clock
 *
 * @experimental
 */
export function serverStats(raft: RaftNode, clock: Clock = systemClock): ServerStats {
  checkComponents({ raft });
  const { lastTerm, lastIndex } = raft.status();
  const contactTime = raft.lastContact();
  const agoMs = contactTime === null ? -1 : clock.wallTime().getTime() - contactTime.getTime();
  return { lastContact: raft.state() === RaftState.Leader ? 0 : agoMs, lastTerm, lastIndex };
}
