// One Raft node with default timeouts. Its stores are in memory, so that no disk hides the cost of TLS.
import { monitorEventLoopDelay } from 'node:perf_hooks';
import tls from 'node:tls';
import {
  AppendEntriesRequest,
  bootstrapCluster,
  Configuration,
  defaultConfig,
  newRaft,
  type Raft,
  RaftState,
  ServerSuffrage,
  silentLogger,
} from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import type { NetworkTransport } from '../../../transport/network/network-transport.ts';
import { newNetworkTransportWithConfig } from '../../../transport/network/new-network-transport.ts';
import { AcceptQueue } from '../../../transport/stream/accept-queue.ts';
import { listenOn } from '../../../transport/stream/socket-address.ts';
import { SocketConnection, socketOptions } from '../../../transport/stream/socket-connection.ts';
import type { StreamLayer } from '../../../transport/stream/stream-layer.ts';
import { newTLSStreamLayer } from '../../../transport/stream/tls-stream-layer.ts';
import { type Credentials, type Response, serve } from './messages.ts';

const COMMAND = new Uint8Array(128);
const logger = silentLogger;
const store = newInmemStore();
const snapshots = newInmemSnapshotStore();
const fsm = { apply() {}, snapshot: () => ({ persist() {}, release() {} }), restore() {} };

/** The baseline: it dials like the real layer, but accepts with a plain `tls.Server`. */
async function newUngatedLayer(bindAddr: string, credentials: Credentials): Promise<StreamLayer> {
  const dialer = await newTLSStreamLayer('127.0.0.1:0', null, { ...credentials, logger });
  const accepted = new AcceptQueue();
  const options = { ...socketOptions, ...credentials, requestCert: true };
  const server = tls.createServer(options, (socket) => accepted.push(new SocketConnection(socket)));
  const address = await listenOn(server, bindAddr, null);
  return {
    accept: () => accepted.next(),
    addr: () => address,
    dial: (...parameters) => dialer.dial(...parameters),
    async close() {
      server.close();
      accepted.close();
      await dialer.close();
    },
  };
}

let listen: (bindAddr: string) => Promise<NetworkTransport>;
let transport: NetworkTransport;
let raft: Raft;

function config() {
  // Frequent snapshots keep the log, and with it garbage collection pauses, short.
  return { ...defaultConfig(), localID: transport.localAddr(), logger, snapshotInterval: 500 };
}

async function write(writers: number, durationMs: number): Promise<Response> {
  const delay = monitorEventLoopDelay();
  delay.enable();
  const startMs = performance.now();
  let writes = 0;
  const writer = async (): Promise<void> => {
    while (performance.now() - startMs < durationMs) {
      if ((await raft.apply(COMMAND).error()) !== null) return;
      writes += 1;
    }
  };
  await Promise.all(Array.from({ length: writers }, writer));
  delay.disable();
  const elapsedMs = Math.max(performance.now() - startMs, durationMs);
  return { writesPerSecond: (writes * 1000) / elapsedMs, maxDelayMs: delay.max / 1e6 };
}

async function restart(leader: string): Promise<void> {
  const address = transport.localAddr();
  await raft.shutdown().error();
  await transport.close();
  transport = await listen(address);
  raft = await newRaft(config(), fsm, store, store, snapshots, transport);
  // The leader dials its followers, so catching up does not show that the flooded port accepts
  // members. The leader rejects this request's stale term, but has to respond to it.
  const rpcHeader = { protocolVersion: 3, id: utf8(address), addr: utf8(address) };
  await transport.appendEntries(leader, leader, new AppendEntriesRequest({ rpcHeader, term: 0 }));
}

serve(async (request) => {
  if (request.kind === 'listen') {
    const { credentials, isGated } = request;
    listen = async (bindAddr) => {
      const stream = isGated
        ? await newTLSStreamLayer(bindAddr, null, { ...credentials, logger })
        : await newUngatedLayer(bindAddr, credentials);
      return newNetworkTransportWithConfig({ stream, maxPool: 3, timeout: 10_000, logger });
    };
    transport = await listen('127.0.0.1:0');
    return { address: transport.localAddr() };
  }
  if (request.kind === 'write') return write(request.writers, request.durationMs);
  if (request.kind === 'restart') await restart(request.leader);
  if (request.kind === 'start') {
    const members = new Configuration(
      request.addresses.map((address) => ({
        suffrage: ServerSuffrage.Voter,
        id: address,
        address,
      })),
    );
    await bootstrapCluster(config(), store, store, snapshots, transport, members);
    raft = await newRaft(config(), fsm, store, store, snapshots, transport);
  }
  return {
    isLeader: raft.state() === RaftState.Leader,
    cpuMicros: process.cpuUsage().user + process.cpuUsage().system,
    term: raft.currentTerm(),
    appliedIndex: raft.appliedIndex(),
  };
});
