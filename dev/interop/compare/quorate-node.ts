// One node of a script. Mirrors `cluster.go`.
import {
  type ApplyFuture,
  bootstrapCluster,
  Channel,
  Configuration,
  defaultConfig,
  type Future,
  type IndexFuture,
  newRaft,
  type Observation,
  type ObservationData,
  ProtocolVersionMax,
  type Raft,
  RequestVoteRequest,
  raftStateToString,
} from '../../../index.ts';
import { newObserver } from '../../../observer/index.ts';
import { formatPeer } from '../../../raft/configuration.ts';
import { KEY_CURRENT_TERM } from '../../../raft/ports/stable.ts';
import { type InmemSnapshotStore, newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { type InmemStore, newInmemStore } from '../../../store/index.ts';
import { type InmemTransport, newInmemTransportWithTimeout } from '../../../transport/index.ts';
import type { NodeRequest, NodeView } from './driver.ts';
import { Faults, faultyStore } from './faults.ts';
import { type Journal, newJournal } from './journal.ts';
import { describeError, describeServers, drain } from './library.ts';

/** No node starts an election until the script tells it to campaign. */
export const HOUR_MS = 3_600_000;
/** The default lease and the RPC timeout, long enough to outlast a pause on a busy machine. */
const TIMEOUT_MS = 5000;
const COMMIT_TIMEOUT_MS = 20;

export interface QuorateNode {
  readonly raft: Raft;
  readonly leaseMs: number;
  readonly log: readonly string[];
  readonly transport: InmemTransport;
  readonly store: InmemStore;
  readonly snapshots: InmemSnapshotStore;
  readonly faults: Faults;
  readonly journal: Journal;
  readonly observed: Channel<Observation>;
  readonly observations: string[];
}

function configuration(ids: readonly string[] = []): Configuration {
  return new Configuration(ids.map((id) => ({ id, address: id })));
}

export async function startNode(r: NodeRequest, previous?: QuorateNode): Promise<QuorateNode> {
  const log: string[] = [];
  const conf = {
    ...defaultConfig(),
    localID: r.node,
    logOutput: { write: (text: string) => log.push(text) },
    heartbeatTimeout: HOUR_MS,
    electionTimeout: HOUR_MS,
    leaderLeaseTimeout: TIMEOUT_MS,
    commitTimeout: COMMIT_TIMEOUT_MS,
    ...r.config,
  };
  const faults = new Faults();
  const store = previous?.store ?? newInmemStore();
  const snapshots = previous?.snapshots ?? newInmemSnapshotStore();
  const logs = faultyStore(store, faults);
  const journal = newJournal(r.fsm, faults);
  const [, transport] = newInmemTransportWithTimeout(r.node, TIMEOUT_MS);
  if (r.servers !== undefined) {
    await bootstrapCluster(conf, logs, logs, snapshots, transport, configuration(r.servers));
  }
  const observed = new Channel<Observation>(4096);
  const raft = await newRaft(conf, journal, logs, logs, snapshots, transport);
  raft.registerObserver(newObserver(observed, false, null));
  const leaseMs = conf.leaderLeaseTimeout;
  return {
    raft,
    leaseMs,
    log,
    transport,
    store,
    snapshots,
    faults,
    journal,
    observed,
    observations: [],
  };
}

export async function callNode(node: QuorateNode, r: NodeRequest): Promise<unknown> {
  const { raft } = node;
  const { server = '', prevIndex = 0, timeout = 0 } = r;
  const options = r.unchecked ? { timeout, unchecked: true } : timeout;
  switch (r.op) {
    case 'campaign': {
      const timeouts = { heartbeatTimeout: node.leaseMs, electionTimeout: node.leaseMs };
      return raft.reloadConfig({ ...raft.reloadableConfig(), ...timeouts });
    }
    case 'block':
    case 'unblock':
    case 'failOnce':
      if (r.name === undefined) throw new Error(`${r.op} needs the name of a fault point`);
      return node.faults[r.op](r.name);
    case 'inspect':
      return inspect(node);
    case 'readLog':
      return node.log.join('');
    case 'bootstrapCluster':
      return outcome(raft.bootstrapCluster(configuration(r.servers)));
    case 'apply':
      return applied(raft.apply(command(r), timeout));
    case 'applyLog': {
      const extensions = Buffer.from(r.extensions ?? '');
      const log = { index: 99, term: 99, type: 4, data: command(r), extensions };
      return applied(raft.applyLog(log, timeout));
    }
    case 'applyMany': {
      const data = command(r);
      const futures = Array.from({ length: r.count ?? 0 }, () => raft.apply(data, timeout));
      const errors = await Promise.all(futures.map((future) => future.error()));
      return [...new Set(errors.filter((error) => error !== null).map(describeError))];
    }
    case 'barrier':
      return outcome(raft.barrier(timeout));
    case 'verifyLeader':
    case 'snapshot':
    case 'shutdown':
      return outcome(raft[r.op]());
    case 'addVoter':
    case 'addNonvoter':
      return indexed(raft[r.op](server, server, prevIndex, options));
    case 'demoteVoter':
    case 'removeServer':
      return indexed(raft[r.op](server, prevIndex, options));
    case 'transfer':
      return outcome(raft.leadershipTransferToServer(server, server));
    case 'restore':
      return restore(node, timeout);
    case 'drainLeaderCh':
      return drain(raft.leaderCh());
    case 'requestVote':
      return requestVote(node, r);
    default:
      throw new Error(`unknown op ${r.op}`);
  }
}

function command({ size, data }: NodeRequest): Uint8Array | null {
  if (size !== undefined) return Buffer.alloc(size, 'x');
  return data === undefined ? null : Buffer.from(data);
}

async function outcome(future: Future): Promise<{ error: string | null }> {
  return { error: describeError(await future.error()) };
}

async function indexed(future: IndexFuture<unknown>): Promise<{ error: string | null }> {
  const result = await outcome(future);
  return { ...result, ...(result.error === null && { index: future.index() }) };
}

async function applied(future: ApplyFuture): Promise<unknown> {
  const result = await indexed(future);
  if (result.error !== null) return result;
  const response = future.response();
  return { ...result, response: response instanceof Error ? describeError(response) : response };
}

async function restore({ raft, snapshots }: QuorateNode, timeout: number): Promise<unknown> {
  const [newest] = await snapshots.list();
  const { meta, reader } = await snapshots.open(newest?.id ?? '');
  let closedByNode = false;
  const watched = {
    [Symbol.asyncIterator]: () => reader[Symbol.asyncIterator](),
    close: async () => {
      closedByNode = true;
    },
  };
  const result = await outcome(raft.restore(meta, watched, timeout));
  await reader.close?.();
  return { ...result, closedByNode };
}

async function requestVote({ transport }: QuorateNode, r: NodeRequest): Promise<unknown> {
  const { server = '', term = 0, lastIndex = 0, lastTerm = 0 } = r;
  const [, sender] = newInmemTransportWithTimeout(server, TIMEOUT_MS);
  sender.connect(r.node, transport);
  const id = Buffer.from(server);
  const rpcHeader = { protocolVersion: ProtocolVersionMax, id, addr: id } as const;
  const fields = { rpcHeader, term, lastLogIndex: lastIndex, lastLogTerm: lastTerm };
  const response = await sender.requestVote(r.node, r.node, new RequestVoteRequest(fields));
  return { granted: response.granted, term: response.term };
}

function describeObservation(data: ObservationData): string {
  switch (data.kind) {
    case 'RaftState':
      return `${data.kind} ${raftStateToString(data.state)}`;
    case 'LeaderObservation':
      return `${data.kind} id=${data.leaderID} address=${data.leaderAddr}`;
    case 'PeerObservation':
      return `${data.kind} ${formatPeer(data.peer)} removed=${data.removed}`;
    case 'RequestVoteRequest':
      return `${data.kind} term=${data.request.term} transfer=${data.request.leadershipTransfer}`;
    case 'FailedHeartbeatObservation':
    case 'ResumedHeartbeatObservation':
      return `${data.kind} ${data.peerID}`;
    default:
      return data.kind;
  }
}

async function inspect(node: QuorateNode): Promise<NodeView> {
  const { raft, journal, observed, observations } = node;
  const snapshots = (await node.snapshots.list()).map(
    (meta) =>
      `${meta.id} index=${meta.index} term=${meta.term} size=${meta.size} ` +
      `configuration=${describeServers(meta.configuration)} at ${meta.configurationIndex}`,
  );
  for (let next = observed.tryReceive(); next; next = observed.tryReceive()) {
    observations.push(describeObservation(next.value.data));
  }
  return {
    state: raftStateToString(raft.state()),
    text: String(raft),
    term: raft.currentTerm(),
    storedTerm: node.store.getUint64(KEY_CURRENT_TERM),
    leader: raft.leaderWithID().id,
    leaderAddress: raft.leader(),
    lastIndex: raft.lastIndex(),
    appliedIndex: raft.appliedIndex(),
    lastContact: raft.lastContact()?.getTime() ?? 0,
    servers: describeServers(raft.getConfiguration().configuration()),
    snapshots,
    commands: journal.commands,
    calls: [...journal.calls],
    observations: [...observations],
    blockedCalls: node.faults.blockedCalls,
    fatal: raft.fatal?.message ?? null,
  };
}
