import { afterEach, describe, expect, it } from 'vitest';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { utf8 } from '../../internal/bytes.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  isHeartbeat,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteRequest,
  type RPCReply,
  TimeoutNowRequest,
} from '../../raft/ports/messages.ts';
import {
  type AppendPipeline,
  RPC,
  type RPCResponse,
  type SendChannel,
  type Transport,
  type WithClose,
  type WithDisconnectHandler,
  type WithPreVote,
} from '../../raft/ports/transport.ts';
import {
  type InmemTransport,
  newInmemTransportWithTimeout,
} from '../../transport/inmem-transport.ts';
import { type TransportPair, transportConformance } from './transport.ts';

type FullTransport = Transport & WithPreVote & WithClose & WithDisconnectHandler;
type Change = Partial<FullTransport>;

/** Wraps an `InmemTransport` in a plain object whose methods can be overridden. */
function wrap(inner: InmemTransport): FullTransport {
  return {
    consumer: () => inner.consumer(),
    localAddr: () => inner.localAddr(),
    appendEntriesPipeline: (id, target) => inner.appendEntriesPipeline(id, target),
    appendEntries: (id, target, args) => inner.appendEntries(id, target, args),
    requestVote: (id, target, args) => inner.requestVote(id, target, args),
    requestPreVote: (id, target, args) => inner.requestPreVote(id, target, args),
    installSnapshot: (id, target, args, data) => inner.installSnapshot(id, target, args, data),
    encodePeer: (id, addr) => inner.encodePeer(id, addr),
    decodePeer: (bytes) => inner.decodePeer(bytes),
    setHeartbeatHandler: (handler) => inner.setHeartbeatHandler(handler),
    timeoutNow: (id, target, args) => inner.timeoutNow(id, target, args),
    close: () => inner.close(),
    setDisconnectHandler: (handler) => inner.setDisconnectHandler(handler),
    isRefused: (id, target) => inner.isRefused(id, target),
  };
}

type Fault = (
  caller: InmemTransport,
  server: InmemTransport,
) => { caller?: Change; server?: Change };

const opened: InmemTransport[] = [];

/** Fails any calls that a case left in flight, which must not cause unhandled rejections. */
afterEach(async () => {
  await Promise.all(opened.splice(0).map((transport) => transport.close()));
});

function open(fault: Fault): TransportPair {
  const [, caller] = newInmemTransportWithTimeout('', GENEROUS_MS);
  const [address, server] = newInmemTransportWithTimeout('', GENEROUS_MS);
  opened.push(caller, server);
  caller.connect(address, server);
  const change = fault(caller, server);
  return {
    caller: { ...wrap(caller), ...change.caller },
    server: { ...wrap(server), ...change.server },
  };
}

/** A caller that modifies its AppendEntries requests. */
function altered(change: (args: AppendEntriesRequest) => Partial<AppendEntriesRequest>): Fault {
  return (caller) => ({
    caller: {
      appendEntries: (id, target, args) =>
        caller.appendEntries(id, target, new AppendEntriesRequest({ ...args, ...change(args) })),
    },
  });
}

function withoutKnownServers<Request extends RequestVoteRequest | RequestPreVoteRequest>(
  args: Request,
): Request {
  return { ...args, rpcHeader: { ...args.rpcHeader, knownServers: null } };
}

/** A caller that sends the RPC built by `carry` straight to the peer's consumer channel. */
function direct(
  carry: (args: AppendEntriesRequest, settle: (result: RPCResponse) => void) => RPC,
  outcome = ({ error, response }: RPCResponse): RPCReply => {
    if (error !== null || response === null) throw error ?? new Error('no response');
    return response;
  },
): Fault {
  return (_caller, server) => ({
    caller: {
      appendEntries: async (_id, _target, args) => {
        const result = await new Promise<RPCResponse>((settle) => {
          void server.consumer().send(carry(args, settle));
        });
        const response = outcome(result);
        return response instanceof AppendEntriesResponse ? response : expect.fail('no response');
      },
    },
  });
}

/** Uses the last response in an event loop turn instead of the first. */
class LastResponseRPC extends RPC {
  #last: RPCResponse | null = null;
  readonly #settle: (result: RPCResponse) => void;
  constructor(args: AppendEntriesRequest, settle: (result: RPCResponse) => void) {
    super(args, null, settle);
    this.#settle = settle;
  }
  override respond(response: RPCReply | null, error: Error | null): void {
    this.#last = { response, error };
    setImmediate(() => this.#settle(this.#last ?? { response, error }));
  }
  override get respChan(): SendChannel<RPCResponse> {
    const trySend = ({ response, error }: RPCResponse): boolean => {
      this.respond(response, error);
      return true;
    };
    return { trySend, send: async (result) => void trySend(result) };
  }
}

/** A caller that transforms its snapshot streams with `change`. */
function withSnapshotStream(
  change: (data: AsyncIterable<Uint8Array>, size: number) => AsyncIterable<Uint8Array>,
): Fault {
  return (caller) => ({
    caller: {
      installSnapshot: (id, target, args, data) =>
        caller.installSnapshot(id, target, args, change(data, args.size)),
    },
  });
}

async function* padOrTruncate(
  data: AsyncIterable<Uint8Array>,
  size: number,
): AsyncGenerator<Uint8Array> {
  let left = size;
  try {
    for await (const chunk of data) {
      const part = chunk.subarray(0, left);
      left -= part.length;
      yield part;
    }
  } catch {
    // The injected bug: swallow the error.
  }
  yield new Uint8Array(left);
}

/** A caller whose pipeline methods are overridden by `change`. */
function withPipeline(change: (pipeline: AppendPipeline) => Partial<AppendPipeline>): Fault {
  return (caller) => ({
    caller: {
      async appendEntriesPipeline(id, target) {
        const pipeline = await caller.appendEntriesPipeline(id, target);
        return {
          appendEntries: (args) => pipeline.appendEntries(args),
          consumer: () => pipeline.consumer(),
          close: () => pipeline.close(),
          ...change(pipeline),
        };
      },
    },
  });
}

const faults: Record<string, Fault> = {
  'round-trips AppendEntries': altered(() => ({ leaderCommitIndex: 0 })),
  'round-trips RequestVote': (caller) => ({
    caller: {
      requestVote: (id, target, args) =>
        caller.requestVote(
          id,
          target,
          new RequestVoteRequest({ ...args, leadershipTransfer: false }),
        ),
    },
  }),
  'round-trips RequestPreVote': (caller) => ({
    caller: {
      requestPreVote: async (id, target, args) => {
        const reply = await caller.requestPreVote(id, target, args);
        return new RequestPreVoteResponse({ ...reply, granted: false });
      },
    },
  }),
  'round-trips TimeoutNow': (caller) => ({
    caller: {
      timeoutNow: (id, target) => caller.timeoutNow(id, target, new TimeoutNowRequest()),
    },
  }),
  'preserves the message of a remote error': direct(
    (args, settle) => new RPC(args, null, settle),
    ({ error, response }) => {
      if (error !== null) throw new Error(error.message.replaceAll('%', '%!'));
      return response ?? expect.fail('no response');
    },
  ),
  'matches out-of-order responses to concurrent requests': (caller) => {
    let last: Promise<unknown> = Promise.resolve();
    return {
      caller: {
        appendEntries(id, target, args) {
          const result = last.then(() => caller.appendEntries(id, target, args));
          last = result.catch(() => {});
          result.catch(() => {});
          return result;
        },
      },
    };
  },
  'does not share entry buffers between sender and receiver': direct(
    (args, settle) => new RPC(args, null, settle),
  ),
  'round-trips an address through encodePeer and decodePeer': () => ({
    caller: { encodePeer: (_id, addr) => utf8(`${addr}/`) },
  }),
  'preserves every field of every entry type': altered(({ entries }) => ({
    entries: (entries ?? []).map((log) => ({
      ...log,
      appendedAt: Timestamp.from(new Date(log.appendedAt.getTime())),
    })),
  })),
  'preserves integers up to Number.MAX_SAFE_INTEGER': altered(({ term }) => ({
    term: term > 2 ** 52 ? term - 1 : term,
  })),
  'preserves the restoring flag of a heartbeat': altered(() => ({ restoring: false })),
  'fails a call that receives both a response and an error': direct(
    (args, settle) => new RPC(args, null, settle),
    ({ error, response }) => {
      if (response === null) throw error;
      return response;
    },
  ),
  'ignores all but the first response to a request': direct(
    (args, settle) => new LastResponseRPC(args, settle),
  ),
  'delivers heartbeats with and without a heartbeat handler': (caller) => {
    let handler: (rpc: RPC) => void = () => {};
    return {
      server: {
        setHeartbeatHandler(given) {
          if (given !== null) handler = given; // never removed
        },
      },
      caller: {
        appendEntries(id, target, args) {
          if (!isHeartbeat(args)) return caller.appendEntries(id, target, args);
          return new Promise((resolve, reject) => {
            const take = ({ response, error }: RPCResponse): void =>
              response instanceof AppendEntriesResponse ? resolve(response) : reject(error);
            handler(new RPC(args, null, take));
          });
        },
      },
    };
  },
  'distinguishes an empty entry list from null': altered(({ entries }) => ({
    entries: entries ?? [],
  })),
  'distinguishes empty bytes from null in an entry': altered(({ entries }) => ({
    entries: (entries ?? []).map((log) => ({ ...log, data: log.data ?? new Uint8Array(0) })),
  })),
  'preserves the cluster ID in requests and responses': altered(({ rpcHeader }) => ({
    rpcHeader: { ...rpcHeader, clusterID: null },
  })),
  'preserves the field that asks for a cluster ID': altered(({ rpcHeader }) => ({
    rpcHeader: { ...rpcHeader, needsClusterID: false },
  })),
  'preserves the header fields that reveal an emptied voter': altered(({ rpcHeader }) => ({
    rpcHeader: { ...rpcHeader, knownServers: null },
  })),
  'preserves the added header fields in RequestVote': (caller) => ({
    caller: {
      requestVote: (id, target, args) =>
        caller.requestVote(id, target, new RequestVoteRequest(withoutKnownServers(args))),
    },
  }),
  'preserves the added header fields in RequestPreVote': (caller) => ({
    caller: {
      requestPreVote: (id, target, args) =>
        caller.requestPreVote(id, target, new RequestPreVoteRequest(withoutKnownServers(args))),
    },
  }),
  'delivers InstallSnapshot data unchanged': withSnapshotStream(async function* (data) {
    for await (const chunk of data) yield chunk.map((byte) => byte ^ 1);
  }),
  'allows responding to InstallSnapshot before its data is read': (caller) => ({
    caller: {
      async installSnapshot(id, target, args, data) {
        const { promise: end, resolve: readToEnd } = Promise.withResolvers<void>();
        async function* watched(): AsyncGenerator<Uint8Array> {
          yield* data;
          readToEnd();
        }
        const reply = await caller.installSnapshot(id, target, args, watched());
        await end;
        return reply;
      },
    },
  }),
  'fails a snapshot whose length differs from its declared size': withSnapshotStream(padOrTruncate),
  'fails a snapshot whose source stream throws': withSnapshotStream(padOrTruncate),
  'returns pipeline responses in request order': withPipeline((pipeline) => ({
    appendEntries: (args) => pipeline.appendEntries(new AppendEntriesRequest({ ...args, term: 1 })),
  })),
  'fails a pipeline request that receives both a response and an error': withPipeline(
    (pipeline) => ({
      appendEntries: async (args) =>
        Object.assign(await pipeline.appendEntries(args), { error: async () => null }),
    }),
  ),
  'fails in-flight requests when a pipeline is closed': withPipeline(() => ({
    close: async () => {},
  })),
  'fails only the affected pipeline request on an error response': withPipeline((pipeline) => ({
    async appendEntries(args) {
      const future = await pipeline.appendEntries(args);
      void future.error().then((error) => (error === null ? undefined : pipeline.close()));
      return future;
    },
  })),
  'applies backpressure to a pipeline whose peer does not respond': withPipeline((pipeline) => ({
    async appendEntries(args) {
      pipeline.appendEntries(args).catch(() => {});
      return {
        error: async () => null,
        start: () => new Date(0),
        request: () => args,
        response: () => new AppendEntriesResponse({}),
      };
    },
  })),
  'fails in-flight calls and closes the consumer channel on close': () => ({
    caller: { close: async () => {} },
  }),
  'fails calls to a closed peer': () => ({ server: { close: async () => {} } }),
  'reports through isRefused that a closed peer refuses connections': () => ({
    caller: { isRefused: async () => true },
  }),
  'calls the disconnect handler when the last connection from a peer closes': () => ({
    server: { setDisconnectHandler: () => {} },
  }),
};

/** These faults hang and need a short timeout, which could fail the other cases spuriously. */
const HANGING = new Set([
  'matches out-of-order responses to concurrent requests',
  'allows responding to InstallSnapshot before its data is read',
  'fails in-flight requests when a pipeline is closed',
  'fails only the affected pipeline request on an error response',
  'fails in-flight calls and closes the consumer channel on close',
  'fails calls to a closed peer',
  'calls the disconnect handler when the last connection from a peer closes',
]);

describe('transportConformance', () => {
  const correct = transportConformance({ open: () => open(() => ({})), close: () => {} });

  it('has a faulty transport for every case', () => {
    expect(Object.keys(faults)).toEqual(correct.map(({ name }) => name));
  });

  it.each(correct.map(({ name, run }) => [name, run] as const))(
    'passes a correct transport: %s',
    (_name, run) => run(),
  );

  it.each(Object.entries(faults))('catches a transport that violates: %s', async (name, fault) => {
    const limit = HANGING.has(name) ? 200 : GENEROUS_MS;
    const cases = transportConformance({ open: () => open(fault), close: () => {}, limit });
    const found = cases.find((one) => one.name === name);
    await expect(found?.run()).rejects.toThrow();
  });

  it('reports a timeout when a case hangs', async () => {
    const [first] = transportConformance({
      open: () =>
        open(() => ({
          server: { consumer: () => newInmemTransportWithTimeout('', 1)[1].consumer() },
        })),
      close: () => {},
      limit: 20,
    });
    await expect(first?.run()).rejects.toThrow('the conformance case timed out after 20 ms');
  });
});
