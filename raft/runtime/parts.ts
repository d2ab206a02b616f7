import { utf8 } from '../../internal/bytes.ts';
import type { Config } from '../config.ts';
import type { CoreConfig, Self } from '../core/new-node.ts';
import { RaftError } from '../errors.ts';
import type { FSM } from '../ports/fsm.ts';
import type { LogStore } from '../ports/log.ts';
import type { SnapshotStore } from '../ports/snapshot.ts';
import type { StableStore } from '../ports/stable.ts';
import type { Transport } from '../ports/transport.ts';
import type { Limits } from './limits.ts';

/** The parts of a node that the user provides. */
export interface Parts {
  readonly config: Config;
  readonly fsm: FSM;
  readonly logs: LogStore;
  readonly stable: StableStore;
  readonly snaps: SnapshotStore;
  readonly trans: Transport;
  readonly limits: Limits;
}

/** The identity of a node, from its config and its transport. */
export function selfOf(config: Config, trans: Transport): Self {
  const address = trans.localAddr();
  if (config.protocolVersion < 3 && config.localID !== address) {
    throw new RaftError(
      'ERR_INVALID_CONFIG',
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
      addr: encodePeer(config.localID, address),
    },
    encodePeer,
    decodePeer: trans.decodePeer.bind(trans),
  };
}

/** Time limit for disks and snapshot streams: this many election timeouts, at least 10 s. */
const SILENCE_ELECTION_TIMEOUTS = 10;
const MIN_SILENCE_MS = 10_000;

/** How long the sender of a snapshot may be silent before the transfer is cancelled. */
export function silenceLimitMs(config: Config): number {
  return Math.max(MIN_SILENCE_MS, SILENCE_ELECTION_TIMEOUTS * config.electionTimeout);
}

/** How long a write may take before the disk counts as failed. */
export function diskLimitMs(config: Config): number {
  return config.diskTimeout ?? silenceLimitMs(config);
}

/** The config values that the core reads. */
export function coreConfigOf(config: Config, preVote: boolean, limits: Limits): CoreConfig {
  return {
    protocolVersion: config.protocolVersion,
    heartbeatTimeoutMs: config.heartbeatTimeout,
    electionTimeoutMs: config.electionTimeout,
    electionTimeoutMaxMs: config.electionTimeoutMax,
    commitTimeoutMs: config.commitTimeout,
    eagerCommit: config.eagerCommit ?? false,
    leaderLeaseTimeoutMs: config.leaderLeaseTimeout,
    maxAppendEntries: config.maxAppendEntries,
    maxInFlight: limits.pipelinedRequests,
    trailingLogs: config.trailingLogs,
    shutdownOnRemove: config.shutdownOnRemove,
    preVote,
  };
}
