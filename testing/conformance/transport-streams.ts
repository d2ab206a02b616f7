import { assert } from '../../internal/assert.ts';
import { utf8ToString } from '../../internal/bytes.ts';
import { isError } from '../../internal/type-guards.ts';
import {
  asError,
  ErrPipelineReplicationNotSupported,
  ErrPipelineShutdown,
} from '../../raft/errors.ts';
import { InstallSnapshotRequest, InstallSnapshotResponse } from '../../raft/ports/messages.ts';
import type { AppendPipeline, RPC } from '../../raft/ports/transport.ts';
import { allBytes } from '../kit/all-bytes.ts';
import { assertEqual, assertEquivalent } from './compare.ts';
import { assertSame, type Checks, expectFailure } from './conformance.ts';
import {
  appendRequest,
  appendResponse,
  assertRoundTrip,
  chunks,
  markHandled,
  nextRequest,
  respondToNext,
  rpcHeader,
  type TransportPair,
} from './transport-fixture.ts';

/** Asserts that a 10-byte snapshot fails or ends early, and returns the error to respond with. */
async function expectShortRead(rpc: RPC): Promise<Error> {
  let length = 0;
  try {
    for await (const part of rpc.reader ?? []) length += part.length;
  } catch (error) {
    return asError(error);
  }
  assert(length < 10, `snapshot stream: expected an error or a short read, got ${length} bytes`);
  return new Error(`short read: expected 10 bytes, got ${length}`);
}

/** Checks for InstallSnapshot. */
export const snapshotChecks: Checks<TransportPair> = {
  // Go: TestTransport_InstallSnapshot, TestNetworkTransport_InstallSnapshot
  async 'delivers InstallSnapshot data unchanged'({ caller, server }) {
    for (const size of [0, 10, 3_000_000]) {
      const state = new Uint8Array(size).map((_, i) => i % 251);
      const half = Math.floor(size / 2);
      const request = new InstallSnapshotRequest({
        rpcHeader,
        term: 10,
        lastLogIndex: 100,
        size,
      });
      const calling = markHandled(
        caller.installSnapshot(
          'id',
          server.localAddr(),
          request,
          chunks(state.slice(0, half), state.slice(half)),
        ),
      );
      const rpc = await nextRequest(server);
      assertEquivalent('request', rpc.command, request);
      assert(rpc.reader !== null, 'expected a reader, got none');
      const received = await allBytes(rpc.reader);
      assertEqual('snapshot', received, state);
      const reply = new InstallSnapshotResponse({ rpcHeader, term: 10, success: true });
      rpc.respond(reply, null);
      assertEquivalent('reply', await calling, reply);
    }
  },

  async 'allows responding to InstallSnapshot before its data is read'({ caller, server }) {
    const request = new InstallSnapshotRequest({ rpcHeader, term: 10, size: 2_000_000 });
    const calling = markHandled(
      caller.installSnapshot(
        'id',
        server.localAddr(),
        request,
        chunks(new Uint8Array(1_000_000), new Uint8Array(1_000_000)),
      ),
    );
    const rpc = await nextRequest(server);
    const reply = new InstallSnapshotResponse({ rpcHeader, term: 11 });
    rpc.respond(reply, null);
    assertEquivalent('reply', await calling, reply);
  },

  // Go: hashicorp/raft#651
  async 'fails a snapshot whose length differs from its declared size'({ caller, server }) {
    for (const length of [8, 12]) {
      const request = new InstallSnapshotRequest({ rpcHeader, term: 10, size: 10 });
      const arrival = nextRequest(server);
      const state = stateEndingAfter(arrival, () => new Uint8Array(length - 4));
      const calling = expectFailure('the call', () =>
        caller.installSnapshot('id', server.localAddr(), request, state),
      );
      const rpc = await arrival;
      rpc.respond(null, await expectShortRead(rpc));
      await calling;
    }
    // The excess bytes must not be parsed as a request, and the transport must remain usable.
    await assertRoundTrip(server, appendRequest(), appendResponse(1), (args) =>
      caller.appendEntries('id', server.localAddr(), args),
    );
  },

  async 'fails a snapshot whose source stream throws'({ caller, server }) {
    const arrival = nextRequest(server);
    const state = stateEndingAfter(arrival, () => {
      throw new Error('injected read error');
    });
    const request = new InstallSnapshotRequest({ rpcHeader, term: 10, size: 10 });
    const calling = expectFailure('the call', () =>
      caller.installSnapshot('id', server.localAddr(), request, state),
    );
    const rpc = await arrival;
    rpc.respond(null, await expectShortRead(rpc));
    await calling;
  },
};

/**
 * Yields four bytes, and the last chunk once the request has arrived. A transport that aborts any
 * earlier may discard the request too, as TLS sockets do on Node.js 26.
 */
async function* stateEndingAfter(
  arrival: Promise<unknown>,
  lastChunk: () => Uint8Array,
): AsyncGenerator<Uint8Array> {
  yield new Uint8Array(4);
  await arrival;
  yield lastChunk();
}

/** Opens a pipeline to the server. Returns null if pipelining is not supported. */
async function openPipeline({ caller, server }: TransportPair): Promise<AppendPipeline | null> {
  try {
    // Use the ID from the responses: a transport may close the pipeline on an ID mismatch.
    const id = utf8ToString(appendResponse(0).rpcHeader.id);
    return await caller.appendEntriesPipeline(id, server.localAddr());
  } catch (error) {
    if (error === ErrPipelineReplicationNotSupported) return null;
    throw error;
  }
}

/** Checks for AppendEntries pipelines. */
export const pipelineChecks: Checks<TransportPair> = {
  // Go: TestTransport_AppendEntriesPipeline, TestNetworkTransport_AppendEntriesPipeline
  'returns pipeline responses in request order': async ({ caller, server }) => {
    const pipeline = await openPipeline({ caller, server });
    if (pipeline === null) return;
    const serving = (async () => {
      for (let i = 0; i < 10; i += 1) {
        assertEquivalent(
          'request',
          await respondToNext(server, appendResponse(i)),
          appendRequest(i),
        );
      }
    })();
    const consuming = (async () => {
      for (let i = 0; i < 10; i += 1) {
        const next = await pipeline.consumer().receive();
        assert(next.done !== true, 'the consumer ended early');
        assertSame('error', await next.value.error(), null);
        assertSame('response', next.value.response().lastLog, i);
        assertEquivalent('request', next.value.request(), appendRequest(i));
      }
    })();
    for (let i = 0; i < 10; i += 1) await pipeline.appendEntries(appendRequest(i));
    await Promise.all([serving, consuming]);
    await pipeline.close();
  },

  async 'fails a pipeline request that receives both a response and an error'({ caller, server }) {
    const pipeline = await openPipeline({ caller, server });
    if (pipeline === null) return;
    const sending = markHandled(pipeline.appendEntries(appendRequest()));
    (await nextRequest(server)).respond(appendResponse(1), new Error('injected error'));
    markHandled(pipeline.consumer().receive());
    const error = await (await sending).error();
    assert(isError(error), `error: expected an Error, got ${String(error)}`);
    await pipeline.close();
  },

  async 'fails in-flight requests when a pipeline is closed'({ caller, server }) {
    const pipeline = await openPipeline({ caller, server });
    if (pipeline === null) return;
    const future = await pipeline.appendEntries(appendRequest());
    await pipeline.close();
    assertSame('error', await future.error(), ErrPipelineShutdown);
    const next = await pipeline.consumer().receive();
    assert(next.done === true, 'expected the consumer channel to be closed, got a future');
    const failure = await expectFailure('a send', () => pipeline.appendEntries(appendRequest()));
    assertSame('send after close', failure, ErrPipelineShutdown);
    await pipeline.close();
  },

  async 'fails only the affected pipeline request on an error response'({ caller, server }) {
    const pipeline = await openPipeline({ caller, server });
    if (pipeline === null) return;
    const outcomes: (string | undefined)[] = [];
    for (let i = 0; i < 3; i += 1) {
      const sending = pipeline.appendEntries(appendRequest(i));
      sending.catch(() => {}); // awaited below, unless the case fails first
      const rpc = await nextRequest(server);
      if (i === 1) rpc.respond(null, new Error('not this one'));
      else rpc.respond(appendResponse(i), null);
      const consumed = await pipeline.consumer().receive();
      assertSame('the future', consumed.value, await sending);
      outcomes.push((await consumed.value?.error())?.message);
    }
    assertEqual('outcomes', outcomes, [undefined, 'not this one', undefined]);
    await pipeline.close();
  },

  async 'applies backpressure to a pipeline whose peer does not respond'({ caller, server }) {
    const pipeline = await openPipeline({ caller, server });
    if (pipeline === null) return;
    let sent = 0;
    const sending = (async () => {
      for (; sent < 1000; sent += 1) await pipeline.appendEntries(appendRequest(sent));
    })().catch(() => {});
    await nextRequest(server);
    await pipeline.close();
    await sending;
    assert(sent < 1000, 'expected backpressure, but the pipeline accepted 1000 requests');
  },
};
