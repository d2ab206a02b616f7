import { expect, it, onTestFinished } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import {
  AppendEntriesRequest,
  bootstrapCluster,
  Configuration,
  defaultConfig,
  newRaft,
  RaftState,
  silentLogger,
  TimeoutNowRequest,
} from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { probeRequest } from '../../raft/ports/messages.ts';
import { InmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import { newNetworkTransport } from '../network/new-network-transport.ts';
import { newTLSStreamLayer, type TLSCredentials } from './tls-stream-layer.ts';

/** No timeout expires in this test, so only the closed connections could cause an election. */
const TIMEOUT_MS = 60_000;

async function newServer(id: string, credentials: TLSCredentials) {
  const lines: string[] = [];
  const info = (_fields: object, text: string) => void lines.push(text);
  const logger = { ...silentLogger, info };
  const stream = await newTLSStreamLayer('127.0.0.1:0', null, { ...credentials, logger });
  const transport = newNetworkTransport(stream, 3, TIMEOUT_MS, silentLogger);
  onTestFinished(() => transport.close());
  const hasReconnected = () => lines.some((line) => line.startsWith('closed all connections'));
  return { id, address: stream.addr(), stream, transport, hasReconnected };
}

it('disconnects a revoked Raft node, and keeps the leader and its term', async () => {
  const ca = await TestCA.create('raft');
  const c = await newServer('c', await ca.member());
  const crl = await ca.revocations();
  const member = await ca.member();
  const a = await newServer('a', member);
  const b = await newServer('b', member);
  const members = new Configuration([a, b, c].map(({ id, address }) => ({ id, address })));
  const start = async ({ id, transport }: typeof a) => {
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
    const raft = await newRaft(config, new ListFSM(), store, store, snapshots, transport);
    onTestFinished(async () => void (await raft.shutdown({ transferLeadership: false })));
    return raft;
  };
  const [leader, follower, revoked] = await Promise.all([start(a), start(b), start(c)]);
  // A server accepts TimeoutNow only from its current leader.
  const rpcHeader = { protocolVersion: 3, id: utf8('b'), addr: utf8(b.address) };
  await b.transport.appendEntries('a', a.address, new AppendEntriesRequest({ rpcHeader, term: 1 }));
  await b.transport.timeoutNow('a', a.address, new TimeoutNowRequest({ rpcHeader }));
  await waitFor('a leader', () => leader.state() === RaftState.Leader);
  await leader.apply(utf8('before'));
  await waitFor('the followers', () =>
    [follower, revoked].every((raft) => raft.lastIndex() === leader.lastIndex()),
  );
  const probe = () => c.transport.appendEntries('a', a.address, probeRequest());
  await probe();

  for (const { stream } of [a, b]) stream.setCredentials({ ...member, crl });
  while (!(a.hasReconnected() && b.hasReconnected())) await leader.apply(utf8('during'));

  await leader.apply(utf8('after'));
  await expect(probe()).rejects.toThrow();
  expect(revoked.lastIndex()).toBeLessThan(leader.lastIndex());
  expect([leader.currentTerm(), follower.currentTerm()]).toEqual([2, 2]);
});
