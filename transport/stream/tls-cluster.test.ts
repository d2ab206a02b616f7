import { afterEach, expect, it } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import {
  AppendEntriesRequest,
  bootstrapCluster,
  Configuration,
  defaultConfig,
  newRaft,
  type Raft,
  RaftState,
  RequestVoteRequest,
  ServerSuffrage,
  silentLogger,
  TimeoutNowRequest,
} from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import type { LogFields } from '../../internal/log/logger.ts';
import { InmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import type { NetworkTransport } from '../network/network-transport.ts';
import { newTLSTransport, type TLSCredentials } from './tls-stream-layer.ts';

const SERVER_NAME = 'server.raft.internal';

/**
 * The default 500 ms lease is too short for three nodes doing TLS handshakes in one process on a
 * busy machine. The test never waits this long, because it triggers the election with TimeoutNow.
 */
const TIMEOUT_MS = 60_000;

interface Node {
  readonly id: string;
  readonly transport: NetworkTransport;
  readonly applied: string[];
  /** The errors logged for rejected peers. */
  readonly refused: string[];
  raft: Raft | null;
}

const nodes: Node[] = [];
afterEach(async () => {
  for (const { raft, transport } of nodes.splice(0)) {
    await raft?.shutdown().error();
    await transport.close();
  }
});

async function newNode(id: string, credentials: TLSCredentials): Promise<Node> {
  const refused: string[] = [];
  const warn = ({ error }: LogFields, text: string): void => {
    if (text === 'refused connection') refused.push(String(error));
  };
  const transport = await newTLSTransport(
    '127.0.0.1:0',
    null,
    { ...credentials, serverName: SERVER_NAME },
    { maxPool: 3, timeout: TIMEOUT_MS, logger: { ...silentLogger, warn } },
  );
  const node = { id, transport, applied: [], refused, raft: null };
  nodes.push(node);
  return node;
}

async function start(node: Node, members: Configuration): Promise<Raft> {
  const { id, transport, applied } = node;
  const store = newInmemStore();
  const snapshots = new InmemSnapshotStore();
  const config = {
    ...defaultConfig(),
    localID: id,
    logger: silentLogger,
    heartbeatTimeout: TIMEOUT_MS,
    electionTimeout: TIMEOUT_MS,
    leaderLeaseTimeout: TIMEOUT_MS,
  };
  await bootstrapCluster(config, store, store, snapshots, transport, members);
  const fsm = {
    apply: ({ data }: { data: Uint8Array | null }) =>
      applied.push(new TextDecoder().decode(data ?? new Uint8Array())),
    snapshot: () => ({ persist() {}, release() {} }),
    restore() {},
  };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  node.raft = raft;
  return raft;
}

const words = ['one', 'two', 'three'];

it('elects a leader and replicates over TLS while rejecting an untrusted client', async () => {
  const trustedCA = await TestCA.create('ours');
  const untrustedCA = await TestCA.create('theirs');
  const member = await trustedCA.member({ names: [SERVER_NAME] });
  for (const id of ['a', 'b', 'c']) await newNode(id, member);
  const members = new Configuration(
    nodes.map(({ id, transport }) => ({
      suffrage: ServerSuffrage.Voter,
      id,
      address: transport.localAddr(),
    })),
  );
  const rafts = await Promise.all(nodes.map((node) => start(node, members)));

  const [first, second] = nodes;
  const [leader] = rafts;
  if (first === undefined || second === undefined || leader === undefined) expect.fail();
  const address = first.transport.localAddr();
  const rpcHeader = { protocolVersion: 3, id: utf8('b'), addr: utf8(second.transport.localAddr()) };
  // A server accepts TimeoutNow only from its current leader.
  await second.transport.appendEntries(
    'a',
    address,
    new AppendEntriesRequest({ rpcHeader, term: 1 }),
  );
  await second.transport.timeoutNow('a', address, new TimeoutNowRequest({ rpcHeader }));
  await waitFor('a leader', () => leader.state() === RaftState.Leader);

  // This client trusts the cluster's CA, but the cluster does not trust the client's CA.
  const credentials = await untrustedCA.member({ names: [SERVER_NAME] });
  const untrusted = await newNode('d', { ...credentials, ca: [trustedCA.pem, untrustedCA.pem] });
  const vote = new RequestVoteRequest({ rpcHeader, term: 1_000_000, leadershipTransfer: true });
  await expect(untrusted.transport.requestVote('a', address, vote)).rejects.toThrow();

  for (const word of words) expect(await leader.apply(utf8(word)).error()).toBeNull();
  const applied = () => nodes.slice(0, 3).map((node) => node.applied);
  await waitFor('the commands', () => applied().every(({ length }) => length === words.length));
  expect(applied()).toEqual([words, words, words]);
  for (const raft of rafts) expect(raft.currentTerm()).toBe(2);
  expect(first.refused).toEqual([expect.stringContaining('SELF_SIGNED_CERT_IN_CHAIN')]);
});
