import { REPLICA_LIMITS, type ReplicaLimits } from '../../../addons/replica/replica-limits.ts';
import { seededRandom } from '../../../internal/random.ts';
import { drawSmall, type Ranges } from '../../../testing/sim/world/small-limits.ts';
import { hashText } from '../../../testing/sim/world/trace.ts';

/** The range of each limit, low enough for a run of a few seconds to reach it. */
const ranges: Ranges<Exclude<keyof ReplicaLimits, 'workers' | 'workerLogBytes'>> = {
  inFlightCommands: [1, 4],
  inFlightBytes: [1, 200],
  waitingCommands: [1, 8],
  waitingBytes: [1, 200],
  lockRequests: [2, 12],
  // Each of the other replicas needs one.
  connections: [6, 12],
  incompleteBytes: [1, 1000],
  startedAtOnce: [1, 3],
  // A join request costs about 1,200 bytes and can take seconds. As with the real limits, it must
  // leave room for the sender's liveness check, whose timeout would close the connection.
  pendingRequests: [2, 4],
  pendingRequestBytes: [1500, 4000],
  historyBytes: [1, 2000],
};

/** Picks the limits for all replicas in a run, from a dedicated random stream. */
export function drawReplicaLimits(seed: number): ReplicaLimits {
  return drawSmall(seededRandom(hashText(`${seed} limits`)), REPLICA_LIMITS, ranges);
}
