import { isHeartbeat, type RPCRequest } from '../../raft/ports/messages.ts';
import {
  instrumentsOf,
  type Meter,
  type MetricLabels,
  silentMeter,
} from '../../raft/ports/metrics.ts';

const HEARTBEAT: MetricLabels = { rpcType: 'Heartbeat' };
const LABELS: Readonly<Record<RPCRequest['kind'], MetricLabels>> = {
  AppendEntriesRequest: { rpcType: 'AppendEntries' },
  RequestVoteRequest: { rpcType: 'RequestVote' },
  RequestPreVoteRequest: { rpcType: 'RequestPreVote' },
  InstallSnapshotRequest: { rpcType: 'InstallSnapshot' },
  TimeoutNowRequest: { rpcType: 'TimeoutNow' },
};

/** Returns a request's metric labels, which are shared to avoid an allocation per request. */
export function labelsOf(request: RPCRequest): MetricLabels {
  return isHeartbeat(request) ? HEARTBEAT : LABELS[request.kind];
}

/** A transport's server-side metric instruments. */
export type NetInstruments = ReturnType<typeof netInstruments>;

/** Creates the server-side metric instruments. */
export function netInstruments(meter: Meter) {
  return instrumentsOf(meter, [
    'raft.net.getRPCType',
    'raft.net.rpcDecode',
    'raft.net.rpcEnqueue',
    'raft.net.rpcRespond',
  ]);
}

/** No-op instruments, used until a node sets its meter. */
export const silentNetInstruments: NetInstruments = netInstruments(silentMeter);
