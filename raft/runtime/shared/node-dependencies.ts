import { utf8 } from '../../../internal/bytes.ts';
import { requireSync } from '../../../internal/callbacks.ts';
import { invalidConfig } from '../../../internal/checks.ts';
import { type Config, DEFAULT_RESTORE_GRACE_MS } from '../../config.ts';
import type { CoreConfig, Self } from '../../core/shared/node-state.ts';
import { capabilitiesOf } from '../../fsm-capabilities.ts';
import { type FSM, receivesConfigurations } from '../../ports/fsm.ts';
import type { LogStore } from '../../ports/log.ts';
import type { MetricSink, MetricSinkOptions } from '../../ports/metrics.ts';
import type { SnapshotStore } from '../../ports/snapshot.ts';
import type { StableStore } from '../../ports/stable.ts';
import type { Transport } from '../../ports/transport.ts';
import type { NodeLimits } from './node-limits.ts';

/** A node's user-provided dependencies. */
export interface NodeDependencies {
  readonly config: Config;
  readonly fsm: FSM;
  readonly logs: LogStore;
  readonly stable: StableStore;
  readonly snaps: SnapshotStore;
  readonly trans: Transport;
  readonly limits: NodeLimits;
  /** Keeps commands in reused blocks even where that costs a copy. For the simulator. */
  readonly forcesPooling?: boolean;
  /**
   * The most memory that the entry cache keeps alive. The simulator lifts this limit, because the
   * entries that share a buffer depend on the process's earlier runs, and a seed must not.
   */
  readonly maxKeptBytes?: number;
  /** If omitted, the node records no metrics. */
  readonly newMetricSink?: ((options: MetricSinkOptions) => MetricSink) | undefined;
}

/** The identity of a node, from its config and its transport. */
export function selfOf(
  config: Config,
  trans: Pick<Transport, 'localAddr' | 'encodePeer' | 'decodePeer'>,
): Self {
  const address = requireSync('trans.localAddr', trans.localAddr());
  if (config.protocolVersion < 3 && config.localID !== address) {
    throw invalidConfig(
      'when running with ProtocolVersion < 3, LocalID must be set to the network address',
    );
  }
  const encodePeer = trans.encodePeer.bind(trans);
  return {
    id: config.localID,
    address,
    header: {
      protocolVersion: config.protocolVersion,
      id: utf8(config.localID),
      addr: requireSync('trans.encodePeer', encodePeer(config.localID, address)),
    },
    encodePeer,
    decodePeer: trans.decodePeer.bind(trans),
  };
}

/** The config values that the core reads. */
export function coreConfigOf(
  { config, limits, fsm }: NodeDependencies,
  preVote: boolean,
): CoreConfig {
  return {
    protocolVersion: config.protocolVersion,
    heartbeatTimeoutMs: config.heartbeatTimeout,
    electionTimeoutMs: config.electionTimeout,
    electionTimeoutMaxMs: config.electionTimeoutMax,
    commitTimeoutMs: config.commitTimeout,
    eagerCommit: config.eagerCommit ?? false,
    leaderLeaseTimeoutMs: config.leaderLeaseTimeout,
    restoreGraceMs: config.restoreGracePeriod ?? DEFAULT_RESTORE_GRACE_MS,
    maxAppendEntries: config.maxAppendEntries,
    maxInFlight: limits.pipelinedRequests,
    trailingLogs: config.trailingLogs,
    shutdownOnRemove: config.shutdownOnRemove,
    preVote,
    fsmReceivesConfigurations:
      receivesConfigurations(fsm) && !capabilitiesOf(fsm).dropsConfigurations,
  };
}
