import {
  type AutopilotServer,
  newAutopilot,
  type Promoter,
  type ServerStats,
} from '../../autopilot/index.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { Clock } from '../../internal/time/clock.ts';
import {
  type ServerAddress,
  type ServerID,
  ServerSuffrage,
  serverOf,
} from '../../raft/configuration.ts';
import type { Observation } from '../../raft/observation.ts';
import type { Raft } from '../../raft/raft.ts';
import type { RunnerParts } from '../runner-parts.ts';
import type { Discovery } from './gossip-founders.ts';

/** Silence after which a member is removed. A restart takes less, and so removes nobody. */
const DEAD_AFTER_MS = 60_000;

/** Replicas get a vote when they join, so one without a vote was demoted on purpose. */
const KEEPS_VOTES: Promoter = { calculatePromotionsAndDemotions: () => ({}) };

/** What {@link removeDeadReplicas} needs. */
interface DeadReplicasOptions {
  readonly raft: Raft;
  readonly discovery: Discovery;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Asks the replica at an address how far its log is. */
  readonly statsOf: (address: ServerAddress) => Promise<ServerStats>;
}

/** Removes silent replicas without a vote, and others that are dead, if gossip tells so. */
export function removeUnreachable(
  raft: Raft,
  { peers, discovery, logger }: Pick<RunnerParts, 'peers' | 'discovery' | 'logger'>,
  clock: Clock,
  statsOf: DeadReplicasOptions['statsOf'],
): void {
  removeSilentNonvoters(raft, clock, (id) => peers.has(id));
  if (discovery !== null) removeDeadReplicas({ raft, discovery, logger, clock, statsOf });
}

/**
 * While this replica leads, removes dead voters, as long as three voters remain. So in a cluster of
 * three, a dead voter stays until its replacement has joined. Ends when the node stops.
 */
function removeDeadReplicas(options: DeadReplicasOptions): void {
  const { raft, discovery, logger, clock, statsOf } = options;
  const knownServers = (): ReadonlyMap<ServerID, AutopilotServer> => {
    const known = new Map<ServerID, AutopilotServer>();
    for (const [id, address] of discovery.others()) {
      // Autopilot removes only servers that have 'left'. Gossip keeps a dead one as 'failed', in
      // case it returns, so every server that is not alive is reported as 'left'.
      known.set(id, { id, address, nodeStatus: discovery.isAlive(id) ? 'alive' : 'left' });
    }
    return known;
  };
  const autopilot = newAutopilot(
    raft,
    {
      autopilotConfig: () => ({ cleanupDeadServers: true, lastContactThreshold: DEAD_AFTER_MS }),
      knownServers,
      fetchServerStats: ({ address }) => statsOf(address),
      removeFailedServer: () => {},
    },
    { logger, clock, promoter: KEEPS_VOTES },
  );
  autopilot.start();
}

/**
 * While this replica leads, removes nonvoters that have not answered for a minute. Most are web
 * pages that were closed for good. A nonvoter that starts again joins again by itself.
 *
 * @param keeps true for a server that is never removed
 */
function removeSilentNonvoters(raft: Raft, clock: Clock, keeps: (id: ServerID) => boolean): void {
  const removing = new Set<ServerID>();
  const observe = ({ data }: Observation): undefined => {
    if (data.kind !== 'FailedHeartbeatObservation' || removing.has(data.peerID)) return;
    const { peerID: id, lastContact } = data;
    if (clock.wallTime().getTime() - lastContact.getTime() < DEAD_AFTER_MS || keeps(id)) return;
    const members = raft.getConfiguration();
    const server = serverOf(members.configuration(), id);
    if (server?.suffrage !== ServerSuffrage.Nonvoter) return;
    removing.add(id);
    void raft
      .removeServer(id, members.index())
      .error()
      .then(() => removing.delete(id));
  };
  raft.registerObserver({ observe });
}
