import { afterEach, expect, it } from 'vitest';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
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
  TimeoutNowRequest,
} from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { InmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import { MockFSM } from '../../testing/kit/mock-fsm.ts';
import type { NetworkTransport } from '../network/network-transport.ts';
import { newNetworkTransport } from '../network/new-network-transport.ts';
import { type ChannelLike, type MessageStreamLayer, newMessageStreamLayer } from './index.ts';

/** Long enough that a node campaigns only on TimeoutNow or when its leader shuts down. */
const TIMEOUT_MS = 60_000;

interface Node {
  readonly id: string;
  readonly layer: MessageStreamLayer;
  readonly transport: NetworkTransport;
  readonly fsm: MockFSM;
  readonly raft: Raft;
}

const nodes: Node[] = [];
afterEach(async () => {
  for (const { raft } of nodes.splice(0)) await raft.shutdown().error();
});

const members = new Configuration(
  ['a', 'b'].map((id) => ({ suffrage: ServerSuffrage.Voter, id, address: `at-${id}` })),
);

/** Wraps a port so that it drops the nth outgoing message. */
function lossyPort(port: MessagePort, number: number): ChannelLike {
  let sent = 0;
  return {
    set onmessage(listener: MessagePort['onmessage']) {
      port.onmessage = listener;
    },
    postMessage(message, transfer) {
      sent += 1;
      if (sent !== number) port.postMessage(message, transfer);
    },
    close: () => port.close(),
  };
}

/** Connects two layers. If `lost` is set, drops that message and then reconnects. */
async function connect(
  from: MessageStreamLayer,
  to: MessageStreamLayer,
  reasons: string[],
  lost = 0,
): Promise<void> {
  const { port1, port2 } = new MessageChannel();
  const link = from.connect(lossyPort(port1, lost));
  void link.closed.then(({ message }) => {
    reasons.push(message);
    // Ignore failures: the layers are closed during teardown.
    if (lost > 0) connect(from, to, reasons).catch(() => {});
  });
  await to.connect(port2).opened;
}

/** Starts a node that has a channel to each of the others. */
async function start(id: string, reasons: string[] = [], lost = 0): Promise<Node> {
  const layer = newMessageStreamLayer({ address: `at-${id}` });
  for (const other of nodes) await connect(other.layer, layer, reasons, lost);
  const transport = newNetworkTransport(layer, 3, TIMEOUT_MS, silentLogger);
  const store = newInmemStore();
  const snapshots = new InmemSnapshotStore();
  const config = {
    ...defaultConfig(),
    localID: id,
    logger: silentLogger,
    heartbeatTimeout: TIMEOUT_MS,
    electionTimeout: TIMEOUT_MS,
    leaderLeaseTimeout: TIMEOUT_MS,
    trailingLogs: 1,
  };
  if (nodes.length < 2) {
    await bootstrapCluster(config, store, store, snapshots, transport, members);
  }
  const fsm = new MockFSM();
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  const node = { id, layer, transport, fsm, raft };
  nodes.push(node);
  return node;
}

it('replicates over MessagePorts even if a large snapshot transfer loses a message', async () => {
  const a = await start('a');
  const b = await start('b');
  const rpcHeader = { protocolVersion: 3, id: utf8('b'), addr: utf8('at-b') };
  // A server campaigns immediately on TimeoutNow from its current leader.
  await b.transport.appendEntries('a', 'at-a', new AppendEntriesRequest({ rpcHeader, term: 1 }));
  await b.transport.timeoutNow('a', 'at-a', new TimeoutNowRequest({ rpcHeader }));
  await waitFor('a leader', () => a.raft.state() === RaftState.Leader);

  const commands = Array.from({ length: 24 }, (_, i) => new Uint8Array(1 << 20).fill(i));
  for (const command of commands) await a.raft.apply(command);
  await a.raft.snapshot();

  // The dropped message interrupts the 24 MiB snapshot, which is retried on a new channel.
  const reasons: string[] = [];
  const c = await start('c', reasons, 100);
  await a.raft.addVoter('c', 'at-c');
  expect(Number(c.raft.stats()['last_snapshot_index'])).toBeGreaterThan(commands.length);
  expect(reasons).toEqual([
    expect.stringMatching(/lost, .*: expected sequence number \d+, got \d+$/),
  ]);
  expect(Buffer.compare(Buffer.concat(c.fsm.logs()), Buffer.concat(commands))).toBe(0);

  await a.raft.shutdown({ transferLeadership: false });
  await waitFor('a leader', () => [b, c].some(({ raft }) => raft.state() === RaftState.Leader));
  const leader = b.raft.state() === RaftState.Leader ? b : c;
  await leader.raft.apply(utf8('and on'));
  await waitFor('the commands', () =>
    [b, c].every(({ fsm }) => fsm.logs().length === commands.length + 1),
  );
});
