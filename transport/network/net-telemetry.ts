import { isHeartbeat, type RPCRequest } from '../../raft/ports/messages.ts';
import {
  instrumentsOf,
  type Meter,
  type MetricLabels,
  silentMeter,
} from '../../raft/ports/metrics.ts';

function labelled(rpcType: string): MetricLabels {
  return Object.freeze({ rpcType });
}

const HEARTBEAT = labelled('Heartbeat');
const LABELS: Readonly<Record<RPCRequest['kind'], MetricLabels>> = {
  AppendEntriesRequest: labelled('AppendEntries'),
  RequestVoteRequest: labelled('RequestVote'),
  RequestPreVoteRequest: labelled('RequestPreVote'),
  InstallSnapshotRequest: labelled('InstallSnapshot'),
  TimeoutNowRequest: labelled('TimeoutNow'),
};

/** The label for metrics of a request. Created once, to avoid an object per request. */
export function labelsOf(request: RPCRequest): MetricLabels {
  return isHeartbeat(request) ? HEARTBEAT : LABELS[request.kind];
}

/** The metrics of the server side of a transport. */
export type NetInstruments = ReturnType<typeof netInstruments>;

/** The instruments of the server side. */
export function netInstruments(meter: Meter) {
  return instrumentsOf(meter, [
    'raft.net.getRPCType',
    'raft.net.rpcDecode',
    'raft.net.rpcEnqueue',
    'raft.net.rpcRespond',
  ]);
}

/** Instruments that record nothing, until a node sets its meter. */
export const silentNetInstruments: NetInstruments = netInstruments(silentMeter);
