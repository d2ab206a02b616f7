import { type Random, randomInteger } from '../../../../internal/random.ts';
import { DEFAULT_MAX_COMMAND_BYTES } from '../../../../raft/config.ts';
import { NODE_LIMITS } from '../../../../raft/runtime/shared/node-limits.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { Profile } from '../../../../testing/sim/world/profile.ts';
import { randomStreams } from '../../../../testing/sim/world/world.ts';
import { TRANSPORT_LIMITS } from '../../../../transport/transport-limits.ts';
import type { SimulationOptions } from '../run-options.ts';
import { DISK_STALLS } from '../scripts/targeted-profiles.ts';
import { Congestion, type CongestionPlan } from './congestion.ts';

/** Fraction of the unconstrained runs without an operator that are congested. */
const CONGESTED_FRACTION = 0.1;
/** Longer than every deadline. The script ends the fault phase once the cluster has recovered. */
const MAX_DURATION_MS = 600_000;

/**
 * The default Raft timeouts, with sizes scaled down to keep a run cheap. As in production, every
 * uplink is many times faster than one `timeoutScale` per RPC timeout.
 */
const CONGESTED: Partial<Profile> = {
  ...DISK_STALLS,
  realTransport: true,
  rpcTimeoutMs: 4000,
  timeoutScaleBytes: 4096,
  transportBytes: TRANSPORT_LIMITS.maxBytes,
  maxCommandBytes: DEFAULT_MAX_COMMAND_BYTES,
  maxAppendEntries: 4,
  limits: { ...NODE_LIMITS, fsmBatches: 8, requestBytes: 16_384, catchUpBudgets: 0 },
  // Without pre-vote, a follower on a flapping link deposes every leader.
  preVoteDisabled: false,
  snapshotThreshold: 1_000_000,
  trailingLogs: 0,
  chunkBytes: 8192,
  paddingBytes: 0,
  proposalsPerSecond: 1,
};

/** Returns true if the unconstrained run with this seed is congested, unless it has an operator. */
export function isCongested(seed: number): boolean {
  return randomStreams(seed)('is congested').next() < CONGESTED_FRACTION;
}

function drawPlan(random: Random): CongestionPlan {
  const follower = oneOf(random, [
    'current',
    'stalled-fsm',
    'needs-log',
    'needs-snapshot',
    'needs-snapshot',
  ] as const);
  const fault = oneOf(random, ['silent-connection', 'flapping-link', 'leader-loss'] as const);
  const isStalled = follower === 'stalled-fsm';
  return {
    follower,
    // A stalled FSM matters most in an election.
    fault: isStalled && random.next() < 0.5 ? 'leader-loss' : fault,
    // An FSM exerts backpressure only once many commands are waiting.
    commands: isStalled ? 150 : oneOf(random, [1, 1, 3, 30]),
    bytesPerMs: randomInteger(random, 15, 30),
    transferMs: randomInteger(random, 3000, 14_000),
  };
}

/** Returns the options of a run that saturates the leader's uplink. `fixed` overrides its plan. */
export function congestedRun(seed: number, fixed: Partial<CongestionPlan> = {}): SimulationOptions {
  const random = randomStreams(seed)('congested run');
  const plan = { ...drawPlan(random), ...fixed };
  return {
    seed,
    durationMs: MAX_DURATION_MS,
    faults: [],
    profile: { ...CONGESTED, nodes: oneOf(random, [3, 3, 3, 3, 4, 5]) },
    script: (cluster, scriptRandom) => new Congestion(cluster, scriptRandom, plan).start(),
  };
}
