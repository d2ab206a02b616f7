import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { addressOf, headerOf, newNode, voters } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore } from '../../../dev/fixtures/hooked-store.ts';
import {
  Gate,
  logOf,
  TestCluster,
  type TestNode,
  turn,
  VirtualTime,
} from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Channel } from '../../../internal/channel.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { ErrUnsupportedProtocol } from '../../errors.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  RequestVoteRequest,
  RequestVoteResponse,
  type RPCRequest,
} from '../../ports/messages.ts';
import { RPC, type RPCResponse } from '../../ports/transport.ts';
import { RaftState } from '../../state.ts';
import { FsmLoop } from '../fsm/fsm-loop.ts';
import { SnapshotReceiver } from '../snapshot/snapshot-receiver.ts';
import { Inbound } from './inbound.ts';

const TERM = 5;

function heartbeat(from: string, fields = {}): AppendEntriesRequest {
  return new AppendEntriesRequest({ rpcHeader: headerOf(from), term: TERM, ...fields });
}

/** Creates the `Inbound` of a follower of b. `posted` records the inputs sent to the main loop. */
function setUp() {
  const node = newNode({ currentTerm: TERM });
  node.leaderAddress = addressOf('b');
  node.leaderID = 'b';
  const posted: string[] = [];
  const clock = Object.assign(new VirtualTime().clock, { monotonicMs: () => 777 });
  const context = newContext({ node, clock, post: ({ kind }) => void posted.push(kind) });
  const fsm = new FsmLoop(context, () => {});
  const receiver = new SnapshotReceiver(context, fsm, { persistRestoring: async () => {} });
  const inbox = { gate: new Gate(), isThere: false };
  const main = {
    untilCapacity: () => (inbox.isThere ? Promise.resolve(inbox.gate.pass()) : undefined),
    stepStartedMs: 0,
  };
  const writer = { durableIndex: node.terms.lastIndex, durableTerm: TERM };
  const inbound = new Inbound(context, receiver, main, writer, {
    pass: (rpc, _request, deliver) => deliver(rpc),
    isOpen: false,
    report: null,
  });
  const send = (request: RPCRequest): RPCResponse | null => {
    let response: RPCResponse | null = null;
    void inbound.handle(
      new RPC(request, null, (given) => {
        response = given;
      }),
    );
    return response;
  };
  return { node, inbound, send, posted, context, crowd: inbox, writer };
}

describe('heartbeat fast path', () => {
  it('responds to the known leader immediately, bypassing the main loop', () => {
    const { node, send, posted } = setUp();
    const success = { term: TERM, success: true, lastLog: node.terms.lastIndex };
    expect(send(heartbeat('b'))?.response).toMatchObject(success);
    expect([posted, node.lastContactMs]).toEqual([[], 777]);
  });

  it('reports the highest durable index, from the log or the snapshot', () => {
    const { node, send, writer } = setUp();
    writer.durableIndex = 12;
    expect(send(heartbeat('b'))?.response).toMatchObject({ lastLog: 12 });
    node.snapshotIndex = 15;
    expect(send(heartbeat('b'))?.response).toMatchObject({ lastLog: 15 });
  });

  it('accepts a sender named in the deprecated leader field', () => {
    const { node, send, posted } = setUp();
    node.leaderID = '';
    const rpcHeader = { protocolVersion: 3, id: null, addr: null };
    const old = heartbeat('b', { rpcHeader, leader: utf8(addressOf('b')) });
    expect(send(old)?.response).toBeInstanceOf(AppendEntriesResponse);
    expect(posted).toEqual([]);
  });

  // Go: hashicorp/raft#695
  it.each([
    ['from a newer term', heartbeat('b', { term: TERM + 1 })],
    ['from an older term', heartbeat('b', { term: TERM - 1 })],
    ['from a server other than the leader', heartbeat('c')],
    ['with entries', heartbeat('b', { entries: [logOf(1, TERM)] })],
    ['with a commit index', heartbeat('b', { leaderCommitIndex: 1 })],
    ['with a previous entry', heartbeat('b', { prevLogEntry: 1, prevLogTerm: 1 })],
  ])('does not handle a request %s', async (_, request) => {
    const { node, send, posted } = setUp();
    expect(send(request)).toBeNull();
    await turn();
    expect([posted, node.lastContactMs]).toEqual([['appendEntries'], undefined]);
  });

  // Go: hashicorp/raft#695
  it.each([
    ['a leader', { role: RaftState.Leader }],
    ['a candidate', { role: RaftState.Candidate }],
    ['a node in a newer term', { currentTerm: TERM + 1 }],
    ['a node that knows no leader', { leaderAddress: '' }],
    ['a node that follows another leader', { leaderAddress: addressOf('c'), leaderID: 'c' }],
  ])('is disabled on %s', (_, change) => {
    const { node, send, posted } = setUp();
    Object.assign(node, change);
    expect(send(heartbeat('b'))).toBeNull();
    expect(posted).toEqual(['appendEntries']);
  });

  // Covers invariant 7: expose only durable state
  it('is disabled until the term is durable', () => {
    const { send, posted, writer } = setUp();
    writer.durableTerm = TERM - 1;
    expect(send(heartbeat('b'))).toBeNull();
    expect(posted).toEqual(['appendEntries']);
  });
});

describe('Inbound', () => {
  // Go: TestRaft_ProtocolVersion_RejectRPC
  it.each([
    [4, false],
    [3, true],
    [2, true],
    [1, false],
    [0, false], // implied by a legacy sender with no header
    [-1, false],
  ])('accepts protocol version %i: %s', (protocolVersion, isAccepted) => {
    const { send, posted } = setUp();
    const rpcHeader = { ...headerOf('c'), protocolVersion };
    const response = send(new RequestVoteRequest({ rpcHeader, term: 9 }));
    expect(response?.error ?? null).toBe(isAccepted ? null : ErrUnsupportedProtocol);
    expect(posted).toEqual(isAccepted ? ['requestVote'] : []);
  });

  it('responds with an error to an unknown request type', () => {
    const { inbound, node, posted } = setUp();
    const lines: string[] = [];
    Object.assign(node, {
      logger: { ...silentLogger, error: (_: object, t: string) => lines.push(t) },
    });
    const responses: RPCResponse[] = [];
    const unknownRequest: unknown = { rpcHeader: headerOf('b') };
    const take = (response: RPCResponse): void => void responses.push(response);
    inbound.handle(Reflect.construct(RPC, [unknownRequest, null, take]));
    expect(responses[0]?.error?.message).toBe('unexpected command');
    expect(lines).toEqual(['got unexpected command']);
    expect(posted).toEqual([]);
  });

  // Covers invariant 1: stop at the first failed write
  it('ignores all requests, including heartbeats, after the node stops', () => {
    const { send, posted, context } = setUp();
    context.isStopped = true;
    expect([send(heartbeat('b')), send(heartbeat('c')), posted]).toEqual([null, null, []]);
  });

  it('stops consuming RPCs while the inbox is full', async () => {
    const { inbound, posted, crowd: inbox } = setUp();
    const consumer = new Channel<RPC>(4);
    inbox.isThere = true;
    const ended = inbound.run(consumer);
    for (let i = 0; i < 4; i += 1) {
      await consumer.send(new RPC(heartbeat('c'), null, () => {}));
      await turn();
    }
    expect(posted).toHaveLength(1);
    inbox.isThere = false;
    inbox.gate.open();
    await turn();
    expect(posted).toHaveLength(4);
    consumer.close();
    await ended;
  });
});

describe('inbound RPCs on a running node', () => {
  async function startSingleNode(
    store = new ExtendedHookedStore(),
  ): Promise<TestNode & { cluster: TestCluster }> {
    const cluster = new TestCluster();
    const node = cluster.add({ store });
    await node.start();
    return Object.assign(node, { cluster });
  }

  function sendRequest(
    node: TestNode,
    request: RPCRequest,
    reader: AsyncIterable<Uint8Array> | null = null,
  ) {
    const responses: RPCResponse[] = [];
    void node.transport
      .consumer()
      .send(new RPC(request, reader, (response) => void responses.push(response)));
    return responses;
  }

  it('grants a vote only after persisting it', async () => {
    const store = new ExtendedHookedStore();
    const node = await startSingleNode(store);
    const { time } = node.cluster;
    const gate = new Gate();
    store.onWrite = gate.pass;
    const rpcHeader = headerOf('c');
    const responses = sendRequest(
      node,
      new RequestVoteRequest({ rpcHeader, term: 9, lastLogIndex: 1 }),
    );
    await time.pass(100);
    expect([responses, node.raft.currentTerm()]).toEqual([[], 0]);
    gate.open();
    await time.pass(1);
    expect(responses[0]?.response).toBeInstanceOf(RequestVoteResponse);
    expect(responses[0]?.response).toMatchObject({ granted: true, term: 9 });
    expect([node.raft.currentTerm(), store.writes.at(-1)]).toEqual([
      9,
      'CurrentTerm=9 LastVoteCand=c:1 LastVoteTerm=9',
    ]);
    await node.cluster.close();
  });

  it('acknowledges entries, including duplicates, only once they are durable', async () => {
    const store = new ExtendedHookedStore();
    const node = await startSingleNode(store);
    const { time } = node.cluster;
    const request = () =>
      new AppendEntriesRequest({
        rpcHeader: headerOf('c'),
        term: 9,
        entries: [logOf(1, 9), logOf(2, 9)],
      });
    const hello = sendRequest(node, heartbeat('c', { term: 9 }));
    await time.pass(1);
    expect(hello).toHaveLength(1);
    const gate = new Gate();
    store.onWrite = gate.pass;
    const first = sendRequest(node, request());
    const second = sendRequest(node, request());
    await time.pass(100);
    expect([first, second, node.raft.lastIndex()]).toEqual([[], [], 0]);
    const beat = sendRequest(node, heartbeat('c', { term: 9 }));
    await time.pass(1);
    expect(beat[0]?.response).toMatchObject({ success: true, lastLog: 0 });
    gate.open();
    await time.pass(1);
    expect([first[0]?.response, second[0]?.response]).toMatchObject([
      { success: true, lastLog: 0 },
      { success: true, lastLog: 2 },
    ]);
    expect(store.writes.filter((what) => what.startsWith('store'))).toEqual(['store 1-2']);
    await node.cluster.close();
  });

  it('responds to a new leader’s heartbeats while its entries are still being written', async () => {
    const store = new ExtendedHookedStore();
    const node = await startSingleNode(store);
    const { time } = node.cluster;
    const gate = new Gate();
    store.onWrite = gate.pass;
    const fields = { rpcHeader: headerOf('c'), term: 9, entries: [logOf(1, 9)] };
    const entries = sendRequest(node, new AppendEntriesRequest(fields));
    await time.pass(1);
    const early = sendRequest(node, heartbeat('c', { term: 9 }));
    await time.pass(100);
    expect(early).toEqual([]);
    gate.releaseOne();
    await time.pass(1);
    const late = sendRequest(node, heartbeat('c', { term: 9 }));
    await time.pass(1);
    const success = { response: { term: 9, success: true, lastLog: 0 } };
    expect([early, late, entries]).toMatchObject([[success], [success], []]);
    const lastContact = node.raft.lastContact();
    await time.pass(100);
    gate.open();
    await time.pass(1);
    expect([early.length, entries.length, node.raft.lastContact()]).toEqual([1, 1, lastContact]);
    await node.cluster.close();
  });

  // Covers invariant 16: coalesce only consecutive appends
  it('coalesces queued requests into one write and responds in order', async () => {
    const store = new ExtendedHookedStore();
    const node = await startSingleNode(store);
    const { time } = node.cluster;
    // A new server drops its mark with a write of its own.
    sendRequest(node, heartbeat('c', { term: 9, entries: [logOf(1, 9)] }));
    await time.pass(1);
    const responses = [2, 3, 4, 5].map((index) =>
      sendRequest(
        node,
        new AppendEntriesRequest({
          rpcHeader: headerOf('c'),
          term: 9,
          prevLogEntry: index - 1,
          prevLogTerm: 9,
          entries: [logOf(index, 9)],
          leaderCommitIndex: index - 1,
        }),
      ),
    );
    await time.pass(1);
    expect(responses.map(([response]) => response?.response)).toMatchObject(
      [1, 2, 3, 4].map((lastLog) => ({ success: true, lastLog })),
    );
    expect(store.writes.filter((what) => what.startsWith('store'))).toEqual([
      'store 1-1',
      'store 2-5',
    ]);
    expect(node.applied).toHaveLength(4);
    await node.cluster.close();
  });

  it('continues when the transport rejects a reply', async () => {
    const node = await startSingleNode();
    const consumer = node.transport.consumer();
    const fail = (): never => {
      throw new Error('connection reset');
    };
    void consumer.send(new RPC(new RequestVoteRequest({ rpcHeader: headerOf('c') }), null, fail));
    await node.cluster.time.pass(1);
    expect(node.lines).toContain('error: failed to respond');
    expect(node.raft.fatal).toBeNull();
    const response = sendRequest(node, new RequestVoteRequest({ rpcHeader: headerOf('c') }));
    await node.cluster.time.pass(1);
    expect(response).toHaveLength(1);
    await node.cluster.close();
  });

  it('applies backpressure when 1,024 requests are waiting for the disk', async () => {
    const store = new ExtendedHookedStore();
    const node = await startSingleNode(store);
    const { time } = node.cluster;
    await time.pass(1);
    const gate = new Gate();
    store.onWrite = gate.pass;
    const consumer = node.transport.consumer();
    let taken = 0;
    let responded = 0;
    for (let tries = 0; tries < 4000; tries += 1) {
      const request = new RequestVoteRequest({ rpcHeader: headerOf('c'), term: 1 + (tries % 3) });
      const rpc = new RPC(request, null, () => {
        responded += 1;
      });
      if (consumer.trySend(rpc)) taken += 1;
      await turn();
    }
    expect([taken > 1024, taken < 2048, responded]).toEqual([true, true, 0]);
    gate.open();
    await time.until(() => responded === taken, 'all requests have responses');
    await node.cluster.close();
  });

  it('responds to heartbeats during an InstallSnapshot from a new leader', async () => {
    const node = await startSingleNode();
    const configuration = encodeConfiguration(voters('c'));
    const last = { lastLogIndex: 5, lastLogTerm: 9, snapshotVersion: 1, size: 9 };
    const request = { rpcHeader: headerOf('c'), term: 9, configuration, ...last };
    const reader = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => {}) }) };
    sendRequest(node, new InstallSnapshotRequest(request), reader);
    await node.cluster.time.pass(1);
    const responses = sendRequest(node, heartbeat('c', { term: 9 }));
    await node.cluster.time.pass(1);
    expect(responses[0]?.response).toMatchObject({ term: 9, success: true });
    await node.cluster.close();
  });

  // Go: hashicorp/raft#212
  it('releases the stream of a rejected snapshot', async () => {
    const node = await startSingleNode();
    const rpcHeader = headerOf('c');
    sendRequest(node, heartbeat('c', { term: 9 }));
    await node.cluster.time.pass(1);
    const invalidRequests = [
      { term: 1, lastLogIndex: 5 },
      { term: 9, lastLogIndex: 5, snapshotVersion: 7 },
      { term: 9, lastLogIndex: 5, lastLogTerm: 99 },
      { term: 9, lastLogIndex: 5, lastLogTerm: 9, configuration: utf8('corrupt') },
      { term: 9, lastLogIndex: 5, rpcHeader: { ...rpcHeader, protocolVersion: 9 } },
    ];
    for (const fields of invalidRequests) {
      let released = 0;
      const reader = {
        [Symbol.asyncIterator]: () => ({
          next: () => new Promise<IteratorResult<Uint8Array>>(() => {}),
          return: async () => {
            released += 1;
            return { done: true as const, value: undefined };
          },
        }),
      };
      const request = { rpcHeader, snapshotVersion: 1, size: 9, ...fields };
      const responses = sendRequest(node, new InstallSnapshotRequest(request), reader);
      await node.cluster.time.pass(1);
      expect([responses.length, released]).toEqual([1, 1]);
    }
    await node.cluster.close();
  });
});
