import { assert } from '../../internal/assert.ts';
import { utf8 } from '../../internal/bytes.ts';
import { checkMethods } from '../../internal/checks.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { isError } from '../../internal/type-guards.ts';
import { ErrTransportShutdown } from '../../raft/errors.ts';
import { LogType } from '../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteRequest,
  RequestVoteResponse,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from '../../raft/ports/messages.ts';
import {
  type PeerName,
  type RPC,
  supportsClose,
  supportsDisconnectHandler,
  supportsPreVote,
} from '../../raft/ports/transport.ts';
import { assertEqual, assertEquivalent } from './compare.ts';
import { assertSame, type Checks, type ConformanceCase, expectFailure } from './conformance.ts';
import {
  appendRequest,
  appendResponse,
  assertRoundTrip,
  entry,
  markHandled,
  nextRequest,
  respondToNext,
  rpcHeader,
  type TransportFactory,
  type TransportPair,
} from './transport-fixture.ts';
import { pipelineChecks, snapshotChecks } from './transport-streams.ts';

export type { TransportFactory, TransportPair } from './transport-fixture.ts';

/** The default timeout for each case. */
const DEFAULT_TIMEOUT_MS = 30_000;

const rpcChecks: Checks<TransportPair> = {
  // Go: TestTransport_AppendEntries, TestNetworkTransport_AppendEntries
  'round-trips AppendEntries': ({ caller, server }) =>
    assertRoundTrip(server, appendRequest(), appendResponse(90), (request) =>
      caller.appendEntries('id', server.localAddr(), request),
    ),

  // Go: TestTransport_RequestVote, TestNetworkTransport_RequestVote
  'round-trips RequestVote': ({ caller, server }) => {
    const request = new RequestVoteRequest({
      rpcHeader,
      term: 20,
      candidate: utf8('butters'),
      lastLogIndex: 100,
      lastLogTerm: 19,
      leadershipTransfer: true,
    });
    const reply = new RequestVoteResponse({ rpcHeader, term: 100, granted: true });
    return assertRoundTrip(server, request, reply, (args) =>
      caller.requestVote('id', server.localAddr(), args),
    );
  },

  async 'round-trips RequestPreVote'({ caller, server }) {
    if (!supportsPreVote(caller)) return;
    const request = new RequestPreVoteRequest({ rpcHeader, term: 20, lastLogIndex: 1 });
    const reply = new RequestPreVoteResponse({ rpcHeader, term: 100, granted: true });
    await assertRoundTrip(server, request, reply, (args) =>
      caller.requestPreVote('id', server.localAddr(), args),
    );
  },

  'round-trips TimeoutNow': ({ caller, server }) =>
    assertRoundTrip(
      server,
      new TimeoutNowRequest({ rpcHeader }),
      new TimeoutNowResponse({ rpcHeader }),
      (args) => caller.timeoutNow('id', server.localAddr(), args),
    ),

  async 'preserves the message of a remote error'({ caller, server }) {
    const failing = expectFailure('the call', () =>
      caller.appendEntries('id', server.localAddr(), appendRequest()),
    );
    const rpc = await nextRequest(server);
    rpc.respond(null, new Error('100% unexpected: ünïcode'));
    const failure = await failing;
    assert(isError(failure), `expected an Error, got ${String(failure)}`);
    assertSame('error message', failure.message, '100% unexpected: ünïcode');
    // The transport must remain usable.
    await assertRoundTrip(server, appendRequest(), appendResponse(1), (request) =>
      caller.appendEntries('id', server.localAddr(), request),
    );
  },

  'matches out-of-order responses to concurrent requests': async ({ caller, server }) => {
    const pending = Array.from({ length: 8 }, (_, i) =>
      markHandled(caller.appendEntries('id', server.localAddr(), appendRequest(i))),
    );
    const requests: RPC[] = [];
    while (requests.length < pending.length) requests.push(await nextRequest(server));
    for (const rpc of requests.reverse()) {
      assert(rpc.command.kind === 'AppendEntriesRequest', `got a ${rpc.command.kind}`);
      rpc.respond(appendResponse(rpc.command.prevLogEntry), null);
    }
    const responses = await Promise.all(pending);
    assertEqual(
      'responses',
      responses.map((response) => response.lastLog),
      [0, 1, 2, 3, 4, 5, 6, 7],
    );
  },

  async 'does not share entry buffers between sender and receiver'({ caller, server }) {
    const data = utf8('unharmed');
    const request = new AppendEntriesRequest({ rpcHeader, term: 1, entries: [entry(1, data)] });
    const calling = markHandled(caller.appendEntries('id', server.localAddr(), request));
    const { command, respond } = await nextRequest(server).then((rpc) => ({
      command: rpc.command,
      respond: () => rpc.respond(appendResponse(1), null),
    }));
    assert(command.kind === 'AppendEntriesRequest', `got a ${command.kind}`);
    command.entries?.[0]?.data?.fill(0);
    respond();
    await calling;
    assertEqual('sender buffer', data, utf8('unharmed'));
  },

  // Go: TestTransport_EncodeDecode, TestNetworkTransport_EncodeDecode
  'round-trips an address through encodePeer and decodePeer': async ({ caller, server }) => {
    const address = server.localAddr();
    assertSame('address', caller.decodePeer(caller.encodePeer('id', address)), address);
  },

  async 'preserves every field of every entry type'({ caller, server }) {
    const entries = Object.values(LogType).map((type, i) => ({
      index: 2 ** (8 * i),
      term: i,
      type,
      data: i % 2 === 0 ? null : new Uint8Array(i * 20_000).fill(i),
      extensions: i % 3 === 0 ? null : new Uint8Array(i),
      appendedAt: new Timestamp(1_700_000_000 + i, 999_999_999 - i, -3600 * i),
    }));
    const request = new AppendEntriesRequest({ rpcHeader, term: 1, entries });
    await assertRoundTrip(server, request, appendResponse(1), (args) =>
      caller.appendEntries('id', server.localAddr(), args),
    );
  },

  'preserves integers up to Number.MAX_SAFE_INTEGER': ({ caller, server }) => {
    const largest = Number.MAX_SAFE_INTEGER;
    const request = new AppendEntriesRequest({
      rpcHeader,
      term: largest,
      prevLogEntry: largest,
      prevLogTerm: largest,
      leaderCommitIndex: largest,
      entries: [{ ...entry(largest, utf8('x')), term: largest }],
    });
    return assertRoundTrip(server, request, appendResponse(largest), (args) =>
      caller.appendEntries('id', server.localAddr(), args),
    );
  },

  'preserves the restoring flag of a heartbeat': ({ caller, server }) => {
    const request = new AppendEntriesRequest({ rpcHeader, term: 1, restoring: true });
    return assertRoundTrip(server, request, appendResponse(1), (args) =>
      caller.appendEntries('id', server.localAddr(), args),
    );
  },

  async 'fails a call that receives both a response and an error'({ caller, server }) {
    const failing = expectFailure('the call', () =>
      caller.appendEntries('id', server.localAddr(), appendRequest()),
    );
    const rpc = await nextRequest(server);
    rpc.respond(appendResponse(1), new Error('injected error'));
    const failure = await failing;
    assert(isError(failure), `expected an Error, got ${String(failure)}`);
  },

  async 'ignores all but the first response to a request'({ caller, server }) {
    for (const lastLog of [1, 2]) {
      const calling = markHandled(caller.appendEntries('id', server.localAddr(), appendRequest()));
      const rpc = await nextRequest(server);
      assertSame(
        'first',
        rpc.respChan.trySend({ response: appendResponse(lastLog), error: null }),
        true,
      );
      rpc.respond(appendResponse(99), new Error('too late'));
      assertSame('reply', (await calling).lastLog, lastLog);
    }
  },

  async 'delivers heartbeats with and without a heartbeat handler'({ caller, server }) {
    const heartbeat = new AppendEntriesRequest({ rpcHeader, term: 10 });
    let handled = 0;
    for (const isSet of [true, false]) {
      const handler = (rpc: RPC): void => {
        handled += 1;
        assert(isSet, 'the heartbeat handler was called after it was removed');
        assertEquivalent('request', rpc.command, heartbeat);
        rpc.respond(appendResponse(7), null);
      };
      server.setHeartbeatHandler(handler);
      if (!isSet) server.setHeartbeatHandler(null);
      const calling = markHandled(caller.appendEntries('id', server.localAddr(), heartbeat));
      // A transport may ignore the handler and deliver heartbeats through the consumer channel.
      const next = server.consumer().receive();
      const first = await Promise.race([calling, next]);
      if (first instanceof AppendEntriesResponse) {
        assertSame('heartbeat handler calls', handled, 1);
        // The receive is still pending: other requests must go there, not to the handler.
        const other = markHandled(caller.appendEntries('id', server.localAddr(), appendRequest()));
        (await next).value?.respond(appendResponse(8), null);
        assertSame('reply', (await other).lastLog, 8);
      } else first.value?.respond(appendResponse(7), null);
      assertSame('reply', (await calling).lastLog, 7);
    }
  },
};

const closeChecks: Checks<TransportPair> = {
  async 'fails in-flight calls and closes the consumer channel on close'({ caller, server }) {
    if (!supportsClose(caller)) return;
    const failing = expectFailure('the call', () =>
      caller.appendEntries('id', server.localAddr(), appendRequest()),
    );
    await nextRequest(server);
    const consumed = caller.consumer().receive();
    await caller.close();
    assertSame('in-flight call', await failing, ErrTransportShutdown);
    assertSame('consumer channel closed', (await consumed).done, true);
    const after = await expectFailure('a call', () =>
      caller.appendEntries('id', server.localAddr(), appendRequest()),
    );
    assertSame('call after close', after, ErrTransportShutdown);
    await caller.close();
  },

  async 'fails calls to a closed peer'({ caller, server }) {
    if (!supportsClose(server)) return;
    const address = server.localAddr();
    await server.close();
    const failure = await expectFailure('the call', () =>
      caller.appendEntries('id', address, appendRequest()),
    );
    assert(isError(failure), `expected an Error, got ${String(failure)}`);
  },

  async 'reports through isRefused that a closed peer refuses connections'({ caller, server }) {
    if (!supportsDisconnectHandler(caller) || !supportsClose(server)) return;
    const address = server.localAddr();
    assertSame('isRefused before close', await caller.isRefused('id', address), false);
    await server.close();
    assertSame('isRefused after close', await caller.isRefused('id', address), true);
  },

  async 'calls the disconnect handler when the last connection from a peer closes'({
    caller,
    server,
  }) {
    if (!supportsDisconnectHandler(server) || !supportsClose(caller)) return;
    const noticed = new Promise<PeerName>((resolve) => server.setDisconnectHandler(resolve));
    await assertRoundTrip(server, appendRequest(), appendResponse(1), (request) =>
      caller.appendEntries('id', server.localAddr(), request),
    );
    await caller.close();
    const { id, address } = await noticed;
    const isNamed = id === 'caller' || address === caller.localAddr();
    assert(isNamed, `expected the caller's ID or address, got "${id}" at ${address}`);
  },
};

/** Asserts that entries arrive unchanged, distinguishing null from empty. */
async function assertEntriesPreserved(
  { caller, server }: TransportPair,
  entries: AppendEntriesRequest['entries'],
): Promise<void> {
  const request = new AppendEntriesRequest({ rpcHeader, term: 1, prevLogEntry: 1, entries });
  const responding = markHandled(respondToNext(server, appendResponse(1)));
  await caller.appendEntries('id', server.localAddr(), request);
  assertEqual('request', await responding, { entries });
}

const knownServers = utf8('{"voters":["a"]}');
const markedHeader = { ...rpcHeader, isNew: true };

/** Checks for details that a wire protocol designed for Go may not preserve. */
const encodingChecks: Checks<TransportPair> = {
  async 'distinguishes an empty entry list from null'(pair) {
    for (const entries of [[], null]) await assertEntriesPreserved(pair, entries);
  },

  'distinguishes empty bytes from null in an entry': (pair) =>
    assertEntriesPreserved(pair, [
      entry(2, new Uint8Array(0)),
      { ...entry(3, new Uint8Array(0)), data: null, extensions: new Uint8Array(0) },
    ]),

  'preserves the cluster ID in requests and responses': ({ caller, server }) => {
    const header = { ...rpcHeader, clusterID: utf8('0123456789abcdef0123456789abcdef') };
    return assertRoundTrip(
      server,
      new AppendEntriesRequest({ rpcHeader: header, term: 1, prevLogEntry: 1 }),
      new AppendEntriesResponse({ rpcHeader: header, term: 1 }),
      (args) => caller.appendEntries('id', server.localAddr(), args),
    );
  },

  'preserves the field that asks for a cluster ID': ({ caller, server }) => {
    const header = { ...rpcHeader, needsClusterID: true };
    return assertRoundTrip(
      server,
      new AppendEntriesRequest({ rpcHeader: header, term: 1, prevLogEntry: 1 }),
      new AppendEntriesResponse({ rpcHeader: header, term: 1 }),
      (args) => caller.appendEntries('id', server.localAddr(), args),
    );
  },

  'preserves the header fields that reveal an emptied voter': ({ caller, server }) => {
    return assertRoundTrip(
      server,
      new AppendEntriesRequest({
        rpcHeader: { ...rpcHeader, knownServers },
        term: 1,
        prevLogEntry: 1,
      }),
      new AppendEntriesResponse({ rpcHeader: markedHeader, term: 1 }),
      (args) => caller.appendEntries('id', server.localAddr(), args),
    );
  },

  'preserves the added header fields in RequestVote': ({ caller, server }) =>
    assertRoundTrip(
      server,
      new RequestVoteRequest({ rpcHeader: { ...markedHeader, knownServers }, term: 1 }),
      new RequestVoteResponse({ rpcHeader: { ...markedHeader, knownServers }, term: 1 }),
      (args) => caller.requestVote('id', server.localAddr(), args),
    ),

  async 'preserves the added header fields in RequestPreVote'({ caller, server }) {
    if (!supportsPreVote(caller)) return;
    await assertRoundTrip(
      server,
      new RequestPreVoteRequest({ rpcHeader: { ...markedHeader, knownServers }, term: 1 }),
      new RequestPreVoteResponse({ rpcHeader: { ...markedHeader, knownServers }, term: 1 }),
      (args) => caller.requestPreVote('id', server.localAddr(), args),
    );
  },
};

const NON_SAFETY_CASES = [
  'preserves the message of a remote error',
  'delivers heartbeats with and without a heartbeat handler',
  ...Object.keys(encodingChecks),
  'allows responding to InstallSnapshot before its data is read',
  'fails in-flight requests when a pipeline is closed',
  'fails only the affected pipeline request on an error response',
  'applies backpressure to a pipeline whose peer does not respond',
  ...Object.keys(closeChecks),
];

/** Waits for `running`, and rejects if it takes longer than `limitMs`. */
async function withTimeout(limitMs: number, running: Promise<void>): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise<never>((_, reject) => {
    const text = `the conformance case timed out after ${limitMs} ms`;
    timer = setTimeout(() => reject(new Error(text)), limitMs);
  });
  try {
    await Promise.race([running, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Returns conformance tests for a `Transport`. Run each case as its own test, in any runner. Cases
 * for optional features (pipelining, pre-vote, `close`, the disconnect handler) pass if the
 * transport does not implement them.
 *
 * @param factory opens a pair of transports for each case
 * @returns the cases, which may run in any order
 */
export function transportConformance(factory: TransportFactory): ConformanceCase[] {
  checkMethods('factory', factory, ['open', 'close']);
  const limitMs = factory.limit ?? DEFAULT_TIMEOUT_MS;
  return Object.entries({
    ...rpcChecks,
    ...encodingChecks,
    ...snapshotChecks,
    ...pipelineChecks,
    ...closeChecks,
  }).map(([name, check]) => ({
    name,
    requiredForSafety: !NON_SAFETY_CASES.includes(name),
    async run() {
      const pair = await factory.open();
      try {
        await withTimeout(limitMs, check(pair));
      } finally {
        await factory.close(pair);
      }
    },
  }));
}
