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
import type { Discovery } from './discovered-founding.ts';

/** Longer than a restart takes, as removing a replica that returns is needless work. */
const DEAD_AFTER_MS = 60_000;

/** Replicas get a vote when they join, so one without a vote was demoted on purpose. */
const KEEPS_VOTES: Promoter = { calculatePromotionsAndDemotions: () => ({}) };

/** What {@link removeDeadReplicas} needs. */
export interface DeadReplicasOptions {
  readonly raft: Raft;
  readonly discovery: Discovery;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Asks the replica at an address how far its log is. */
  readonly statsOf: (address: ServerAddress) => Promise<ServerStats>;
}

/**
 * While this replica leads, removes others that are dead, as long as three voters are left: so a
 * dead one goes when there is another one in its place. Ends with the node.
 */
export function removeDeadReplicas(options: DeadReplicasOptions): void {
  const { raft, discovery, logger, clock, statsOf } = options;
  const knownServers = (): ReadonlyMap<ServerID, AutopilotServer> => {
    const known = new Map<ServerID, AutopilotServer>();
    for (const [id, address] of discovery.others()) {
      // Gossip need not forget one that has failed, as it may return.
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
 * While this replica leads, removes others without a vote that are silent: most are pages that
 * nobody opens again. One that does return joins again by itself.
 *
 * @param keeps tells of servers that stay in any case
 */
export function removeSilentNonvoters(
  raft: Raft,
  clock: Clock,
  keeps: (id: ServerID) => boolean,
): void {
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
