import { Readable, type Writable } from 'node:stream';
import * as grpc from '@grpc/grpc-js';
import {
  type AppendEntriesRequest,
  Channel,
  ErrPipelineReplicationNotSupported,
  ErrTransportShutdown,
  type InstallSnapshotRequest,
  type InstallSnapshotResponse,
  type RequestPreVoteRequest,
  type RequestVoteRequest,
  RPC,
  type RPCReply,
  type RPCRequest,
  type TimeoutNowRequest,
  type Transport,
  type WithClose,
  type WithPreVote,
} from 'quorate';
import { DefaultTimeoutScale } from 'quorate/transport';
import { fromParts, type SnapshotPart, service, toParts } from './service.ts';

const MAX_WAITING_REQUESTS = 1024;

const CLIENT_OPTIONS: grpc.ChannelOptions = {
  // By default gRPC waits up to two minutes before it connects to a restarted server.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.enable_http_proxy': 0,
};

/**
 * A gRPC transport, wire-compatible with github.com/Jille/raft-grpc-transport v1.6.1.
 *
 * - It does not pipeline the requests that it sends.
 * - Followers detect a dead leader only when the heartbeat timeout expires.
 * - Go servers on this transport do not distinguish empty from null `data` or `extensions`, so your
 *   state machine must not either.
 * - Go servers reject batches above `grpc.MaxRecvMsgSize`, which is 4 MiB by default.
 */
export class GrpcTransport implements Transport, WithPreVote, WithClose {
  readonly #address: string;
  readonly #credentials: grpc.ChannelCredentials;
  readonly #timeoutMs: number;
  readonly #requests = new Channel<RPC>(MAX_WAITING_REQUESTS);
  readonly #clients = new Map<string, grpc.Client>();
  readonly #calls = new Set<grpc.ClientUnaryCall>();

  /**
   * @param address the advertised address of the gRPC server passed to `register`
   * @param credentials the credentials for outgoing connections
   * @param timeoutMs the RPC timeout; for snapshots and entries, the timeout per 256 KiB
   */
  constructor(address: string, credentials: grpc.ChannelCredentials, timeoutMs = 10_000) {
    this.#address = address;
    this.#credentials = credentials;
    this.#timeoutMs = timeoutMs;
  }

  /** Adds the Raft service to a new or shared server. The caller starts and stops the server. */
  register(server: grpc.Server): void {
    const unary: grpc.handleUnaryCall<RPCRequest, RPCReply> = ({ request }, done) => {
      this.#deliver(request).then(
        (reply) => done(null, reply),
        (error) => done(toStatus(error)),
      );
    };
    const installSnapshot: grpc.handleClientStreamingCall<SnapshotPart, RPCReply> = (
      call,
      done,
    ) => {
      fromParts(call)
        .then(({ request, reader }) => this.#deliver(request, reader))
        .then(
          (reply) => done(null, reply),
          (error) => done(toStatus(error)),
        );
    };
    server.addService(service, {
      appendEntries: unary,
      requestVote: unary,
      requestPreVote: unary,
      timeoutNow: unary,
      installSnapshot,
      appendEntriesPipeline: this.#servePipeline.bind(this),
    });
  }

  consumer(): Channel<RPC> {
    return this.#requests;
  }

  localAddr(): string {
    return this.#address;
  }

  encodePeer(_id: string, address: string): Uint8Array {
    return new TextEncoder().encode(address);
  }

  decodePeer(bytes: Uint8Array): string {
    return new TextDecoder().decode(bytes);
  }

  /** Ignored: heartbeats go to the consumer, like all other requests. */
  setHeartbeatHandler(): void {}

  /** Not supported, so the leader sends one batch at a time. */
  appendEntriesPipeline(): Promise<never> {
    return Promise.reject(ErrPipelineReplicationNotSupported);
  }

  appendEntries(_id: string, target: string, request: AppendEntriesRequest) {
    let sizeBytes = 0;
    for (const { data, extensions } of request.entries ?? []) {
      sizeBytes += (data?.length ?? 0) + (extensions?.length ?? 0);
    }
    return this.#unary(target, service.appendEntries, request, sizeBytes);
  }

  requestVote(_id: string, target: string, request: RequestVoteRequest) {
    return this.#unary(target, service.requestVote, request);
  }

  requestPreVote(_id: string, target: string, request: RequestPreVoteRequest) {
    return this.#unary(target, service.requestPreVote, request);
  }

  async timeoutNow(_id: string, target: string, request: TimeoutNowRequest, isWanted = () => true) {
    await new Promise<void>((resolve, reject) => {
      const deadline = Date.now() + this.#timeoutMs;
      this.#client(target).waitForReady(deadline, (error) => (error ? reject(error) : resolve()));
    });
    if (!isWanted()) throw new Error('leadership transfer ended while connecting');
    return this.#unary(target, service.timeoutNow, request);
  }

  async installSnapshot(
    _id: string,
    target: string,
    request: InstallSnapshotRequest,
    data: AsyncIterable<Uint8Array>,
  ): Promise<InstallSnapshotResponse> {
    const { path, requestSerialize: encode, responseDeserialize: decode } = service.installSnapshot;
    const deadline = this.#deadline(request.size);
    let failure: unknown;
    const parts = Readable.from(
      toParts(request, data, (error) => {
        failure = error;
      }),
    );
    try {
      const reply = await this.#call<InstallSnapshotResponse>(target, (client, done) => {
        const call = client.makeClientStreamRequest(path, encode, decode, { deadline }, done);
        parts.pipe<Writable>(call);
        return call;
      });
      if (failure !== undefined) throw failure;
      return reply;
    } catch (error) {
      throw failure ?? error;
    } finally {
      parts.destroy();
    }
  }

  async close(): Promise<void> {
    this.#requests.close();
    for (const call of this.#calls) call.cancel();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
    for await (const rpc of this.#requests) rpc.respond(null, ErrTransportShutdown);
  }

  /** Passes a request to the node and resolves with its response. */
  #deliver(request: RPCRequest, reader: RPC['reader'] = null): Promise<RPCReply | null> {
    return new Promise((resolve, reject) => {
      const rpc = new RPC(request, reader, ({ response, error }) =>
        error === null ? resolve(response) : reject(error),
      );
      if (this.#requests.closed) reject(ErrTransportShutdown);
      else if (!this.#requests.trySend(rpc)) reject(new Error('too many pending requests'));
    });
  }

  /** Serves a Go leader's pipeline. The stream cannot carry errors, so the first one closes it. */
  async #servePipeline(call: grpc.ServerDuplexStream<RPCRequest, RPCReply | null>): Promise<void> {
    try {
      for await (const request of call.iterator({ destroyOnReturn: false })) {
        const reply = await this.#deliver(request);
        await new Promise((written) => call.write(reply, written));
      }
      call.end();
    } catch (error) {
      call.emit('error', toStatus(error));
    }
  }

  #client(target: string): grpc.Client {
    if (this.#requests.closed) throw ErrTransportShutdown;
    return this.#clients.getOrInsertComputed(
      target,
      () =>
        new grpc.Client(target, this.#credentials, {
          ...CLIENT_OPTIONS,
          // Without pings, gRPC keeps using a silent connection until TCP gives up.
          'grpc.keepalive_time_ms': this.#timeoutMs,
          'grpc.keepalive_timeout_ms': 3 * this.#timeoutMs,
        }),
    );
  }

  /** Allows more time for more data, which could otherwise never cross a slow link. */
  #deadline(sizeBytes: number): number {
    return Date.now() + this.#timeoutMs * Math.max(1, sizeBytes / DefaultTimeoutScale);
  }

  #unary<Request, Reply>(
    target: string,
    { path, requestSerialize, responseDeserialize }: grpc.MethodDefinition<Request, Reply>,
    request: Request,
    sizeBytes = 0,
  ): Promise<Reply> {
    const options = { deadline: this.#deadline(sizeBytes) };
    return this.#call(target, (client, done) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, options, done),
    );
  }

  /** Starts a call and tracks it until it completes, so that `close` can cancel it. */
  #call<Reply>(
    target: string,
    start: (client: grpc.Client, done: grpc.requestCallback<Reply>) => grpc.ClientUnaryCall,
  ): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const call = start(this.#client(target), (error, reply) => {
        this.#calls.delete(call);
        if (this.#requests.closed) reject(ErrTransportShutdown);
        else if (reply !== undefined) resolve(reply);
        else reject(error?.code === grpc.status.UNKNOWN ? new Error(error.details) : error);
      });
      this.#calls.add(call);
    });
  }
}

/** Encodes an error as Go does: status UNKNOWN, with the message as details. */
function toStatus(error: unknown): Partial<grpc.StatusObject> {
  const details = error instanceof Error ? error.message : String(error);
  return { code: grpc.status.UNKNOWN, details };
}
