import { RaftState } from '../state.ts';
import { resetElectionTimeout } from './election/election.ts';
import { sendHeartbeat } from './replication/heartbeat.ts';
import type { Handler } from './shared/handler.ts';

/**
 * Applies new config values. Running timers keep their deadlines and use the new values when next
 * set. The exception is a shorter heartbeat timeout: followers check for leader contact
 * immediately, and a leader sends heartbeats immediately. Go: `ReloadConfig`.
 */
export const onReloadConfig: Handler<'reloadConfig'> = (node, reloaded, now, out) => {
  const { config } = node;
  const isShorter = reloaded.heartbeatTimeoutMs < config.heartbeatTimeoutMs;
  config.heartbeatTimeoutMs = reloaded.heartbeatTimeoutMs;
  config.electionTimeoutMs = reloaded.electionTimeoutMs;
  config.trailingLogs = reloaded.trailingLogs;
  if (!isShorter) return;
  const { leadership, candidacy, role } = node;
  if (leadership !== null) {
    for (const peer of leadership.peers.values()) sendHeartbeat(node, peer, out);
  }
  if (role === RaftState.Follower) out.setTimer('heartbeat', 0);
  if (candidacy !== null && candidacy.electionTimeoutMs !== config.electionTimeoutMs) {
    resetElectionTimeout(node, candidacy, now, out);
  }
};
