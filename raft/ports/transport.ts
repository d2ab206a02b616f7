import { type Channel, ChannelClosedError } from '../../internal/channel.ts';
import { hasMethod } from '../../internal/shapes.ts';
import type { ServerAddress, ServerID } from '../configuration.ts';
import type {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  RequestPreVoteRequest,
  RequestPreVoteResponse,
  RequestVoteRequest,
  RequestVoteResponse,
  RPCReply,
  RPCRequest,
  TimeoutNowRequest,
  TimeoutNowResponse,
} from './messages.ts';

/** The answer to a request: a reply, an error, or both. Go: `RPCResponse`. */
export interface RPCResponse {
  /** The reply; `null` is Go's nil. */
  readonly response: RPCReply | null;
  /** The error, which may accompany a reply; `null` if there is none. */
  readonly error: Error | null;
}

/** The sending side of a channel. Go: `chan<- T`. */
export type SendChannel<T> = Pick<Channel<T>, 'send' | 'trySend'>;

/**
 * A request that arrived, and the way to answer it. Go: `RPC`.
 *
 * @example
 * ```ts
 * import { AppendEntriesResponse, RPC, TimeoutNowRequest, TimeoutNowResponse } from 'quorate';
 *
 * const rpc = new RPC(new TimeoutNowRequest(), null, ({ response, error }) => {
 *   if (error !== null || response?.kind !== 'TimeoutNowResponse') throw new Error('not so');
 * });
 * rpc.respond(new TimeoutNowResponse(), null);
 * rpc.respond(new AppendEntriesResponse({}), null); // too late: only the first answer counts
 * ```
 */
export class RPC {
  /** The request. */
  readonly command: RPCRequest;
  /**
   * The snapshot's data; only for InstallSnapshot. Read it to the end or cancel the iteration. As
   * in Go, it ends early if the sender stops: compare its length with the size in the request.
   */
  readonly reader: AsyncIterable<Uint8Array> | null;
  readonly #answer: (answer: RPCResponse) => void;
  #answered = false;
  #respChan: SendChannel<RPCResponse> | null = null;

  /**
   * @param command the request
   * @param reader the snapshot's bytes, `null` unless the request is an InstallSnapshot
   * @param answer takes the answer; called at most once
   */
  constructor(
    command: RPCRequest,
    reader: AsyncIterable<Uint8Array> | null,
    answer: (answer: RPCResponse) => void,
  ) {
    this.command = command;
    this.reader = reader;
    this.#answer = answer;
  }

  /**
   * Where the answer goes, as {@link RPC.respond} does it. It takes one: after it, and after a
   * `respond`, `trySend` gives false and `send` rejects with `ChannelClosedError`.
   * Go: `RPC.RespChan`.
   */
  get respChan(): SendChannel<RPCResponse> {
    this.#respChan ??= {
      trySend: (answer) => this.#tryAnswer(answer),
      send: async (answer) => {
        if (!this.#tryAnswer(answer)) throw new ChannelClosedError();
      },
    };
    return this.#respChan;
  }

  /**
   * Answers; only the first answer counts. Go: `RPC.Respond`.
   *
   * @param response the reply, or `null`
   * @param error its text goes to the sender; `null` when all is well
   */
  respond(response: RPCReply | null, error: Error | null): void {
    this.#tryAnswer({ response, error });
  }

  #tryAnswer(answer: RPCResponse): boolean {
    if (this.#answered) return false;
    this.#answered = true;
    this.#answer(answer);
    return true;
  }
}

/**
 * Sends requests between nodes. A call resolves with the peer's reply or rejects, within the
 * transport's own timeout. Go: `Transport`.
 */
export interface Transport {
  /** When its certificate ends, if it has one; for `raft.status()`. Beyond Go. */
  readonly certificateEnd?: Date | undefined;
  /** Requests from peers; the same channel at every call. Go: `Transport.Consumer`. */
  consumer(): Channel<RPC>;
  /** The address that peers use for this node. Go: `Transport.LocalAddr`. */
  localAddr(): ServerAddress;
  /**
   * Opens a pipeline. Go: `Transport.AppendEntriesPipeline`.
   *
   * Rejects with `ErrPipelineReplicationNotSupported` when this transport has none, and with the
   * transport's own error when the peer cannot be reached.
   */
  appendEntriesPipeline(id: ServerID, target: ServerAddress): Promise<AppendPipeline>;
  /**
   * Sends entries, or a heartbeat (§5.3). Go: `Transport.AppendEntries`.
   *
   * Rejects with the peer's error, or with the transport's own when there is no answer.
   */
  appendEntries(
    id: ServerID,
    target: ServerAddress,
    args: AppendEntriesRequest,
  ): Promise<AppendEntriesResponse>;
  /**
   * Asks for a vote (§5.2). Go: `Transport.RequestVote`.
   *
   * Rejects as {@link Transport.appendEntries} does.
   */
  requestVote(
    id: ServerID,
    target: ServerAddress,
    args: RequestVoteRequest,
  ): Promise<RequestVoteResponse>;
  /**
   * Sends the request and exactly `args.size` bytes of `data` (§7).
   * Go: `Transport.InstallSnapshot`.
   *
   * Rejects as {@link Transport.appendEntries} does. When `data` is longer or shorter, or fails,
   * the receiver's reader fails, and so does the call.
   */
  installSnapshot(
    id: ServerID,
    target: ServerAddress,
    args: InstallSnapshotRequest,
    data: AsyncIterable<Uint8Array>,
  ): Promise<InstallSnapshotResponse>;
  /** Encodes a peer's address for messages. Go: `Transport.EncodePeer`. */
  encodePeer(id: ServerID, addr: ServerAddress): Uint8Array;
  /** Decodes an address from `encodePeer`. Go: `Transport.DecodePeer`. */
  decodePeer(bytes: Uint8Array): ServerAddress;
  /**
   * Sets a function that receives heartbeats at once, instead of the consumer; `null` removes it. A
   * transport may ignore this. Go: `Transport.SetHeartbeatHandler`.
   */
  setHeartbeatHandler(handler: ((rpc: RPC) => void) | null): void;
  /**
   * Tells a server to start an election now (thesis §3.10). Go: `Transport.TimeoutNow`.
   *
   * Rejects like {@link Transport.appendEntries}.
   *
   * @param isWanted call this after connecting, which may take long: if it returns false, the
   *   transfer has failed and the request must not be sent. Beyond Go
   */
  timeoutNow(
    id: ServerID,
    target: ServerAddress,
    args: TimeoutNowRequest,
    isWanted?: () => boolean,
  ): Promise<TimeoutNowResponse>;
}

/** Optional ability: supports pre-votes. Go: `WithPreVote`. */
export interface WithPreVote {
  /**
   * Asks whether the peer would grant a vote (thesis §9.6). Go: `WithPreVote.RequestPreVote`.
   *
   * Rejects like {@link Transport.appendEntries}.
   */
  requestPreVote(
    id: ServerID,
    target: ServerAddress,
    args: RequestPreVoteRequest,
  ): Promise<RequestPreVoteResponse>;
}

/** A server as it calls itself in its requests, or as the configuration names it. Beyond Go. */
export interface PeerName {
  /** Its id; '' if it is not known. */
  readonly id: ServerID;
  /** Its address. */
  readonly address: ServerAddress;
}

/**
 * Optional ability: notices that the process of a peer has ended. Then followers elect a new leader
 * at once, and not after the heartbeat timeout. Beyond Go.
 */
export interface WithDisconnectHandler {
  /**
   * Sets a function that is called when the last connection that a peer had opened to this node is
   * closed.
   */
  setDisconnectHandler(handler: (peer: PeerName) => void): void;
  /**
   * Opens a new connection to a peer, and closes it again. Resolves with true only if the peer's
   * system refuses it, or if it ends before the first byte of an answer, as it does at a proxy whose
   * server is dead; with false after a timeout or any other error.
   */
  isRefused(id: ServerID, target: ServerAddress): Promise<boolean>;
}

/** Optional ability: can be closed; the node does that when it shuts down. Go: `WithClose`. */
export interface WithClose {
  /** Closes everything; resolves when that is done. Go: `WithClose.Close`. */
  close(): Promise<void>;
}

/** Optional ability: routes to peers are set by tests. Go: `WithPeers`. */
export interface WithPeers {
  /** Adds a route to `peer` through `transport`. Go: `WithPeers.Connect`. */
  connect(peer: ServerAddress, transport: Transport): void;
  /** Removes the route to `peer`. Go: `WithPeers.Disconnect`. */
  disconnect(peer: ServerAddress): void;
  /** Removes all routes. Go: `WithPeers.DisconnectAll`. */
  disconnectAll(): void;
}

/** A transport for tests, whose routes are set by the test. Go: `LoopbackTransport`. */
export interface LoopbackTransport extends Transport, WithPeers, WithClose, WithPreVote {}

/** True when `transport` supports pre-votes. */
export function supportsPreVote(transport: Transport): transport is Transport & WithPreVote {
  return hasMethod(transport, 'requestPreVote');
}

/** True when `transport` notices that the process of a peer has ended. */
export function supportsDisconnectHandler(
  transport: Transport,
): transport is Transport & WithDisconnectHandler {
  return 'setDisconnectHandler' in transport && 'isRefused' in transport;
}

/** True when `transport` can be closed. */
export function supportsClose(transport: Transport): transport is Transport & WithClose {
  return hasMethod(transport, 'close');
}

/**
 * Sends AppendEntries requests without waiting for earlier replies, which arrive in order. Closing
 * it fails the requests in flight with `ErrPipelineShutdown`. Go: `AppendPipeline`.
 */
export interface AppendPipeline {
  /**
   * Sends a request; resolves when it was sent and the next one may follow (back-pressure). Go:
   * `AppendPipeline.AppendEntries`.
   *
   * Rejects with `ErrPipelineShutdown` after `close`, and with the transport's own error if the
   * connection is lost or blocked for too long.
   */
  appendEntries(args: AppendEntriesRequest): Promise<AppendFuture>;
  /**
   * The futures whose replies have arrived, in the order of the requests. Go:
   * `AppendPipeline.Consumer`.
   */
  consumer(): Channel<AppendFuture>;
  /** Closes the pipeline; may be called more than once. Go: `AppendPipeline.Close`. */
  close(): Promise<void>;
}

/** One request of a pipeline. Go: `AppendFuture`. */
export interface AppendFuture {
  /**
   * Waits for the reply; resolves with `null` or the error. Never rejects. The future itself is not
   * awaitable, as returning it from an async function would then wait for the reply. Go:
   * `AppendFuture.Error`.
   */
  error(): Promise<Error | null>;
  /** When the request was sent. Go: `AppendFuture.Start`. */
  start(): Date;
  /** The request. Go: `AppendFuture.Request`. */
  request(): AppendEntriesRequest;
  /**
   * The reply. Go: `AppendFuture.Response`.
   *
   * Throws before it has come, and when none came.
   */
  response(): AppendEntriesResponse;
}

/** Looks up the address of a server for each connection. Go: `ServerAddressProvider`. */
export interface ServerAddressProvider {
  /**
   * The current address of `id`. If it throws or rejects, the address in the configuration is used.
   * Go: `ServerAddressProvider.ServerAddr`.
   */
  serverAddr(id: ServerID): ServerAddress | Promise<ServerAddress>;
}
