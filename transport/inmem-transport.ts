import { utf8, utf8ToString } from '../internal/bytes.ts';
import { checkSyncFunction, checkSyncMethods } from '../internal/callbacks.ts';
import type { Channel } from '../internal/channel.ts';
import { assertOptions, checkFunction, checkMethods } from '../internal/checks.ts';
import { RaftError } from '../internal/raft-error.ts';
import { type Random, randomInteger, systemRandom } from '../internal/random.ts';
import { type Clock, checkClock, systemClock, type TimerHandle } from '../internal/time/clock.ts';
import { assertString } from '../internal/validators.ts';
import { checkTimeout } from '../raft/arguments.ts';
import type { ServerAddress, ServerID } from '../raft/configuration.ts';
import { ErrPipelineShutdown, ErrTransportShutdown } from '../raft/errors.ts';
import { SHARED_READ, type SharedRead } from '../raft/ports/log.ts';
import {
  type AppendEntriesRequest,
  AppendEntriesResponse,
  type InstallSnapshotRequest,
  InstallSnapshotResponse,
  type RequestPreVoteRequest,
  RequestPreVoteResponse,
  type RequestVoteRequest,
  RequestVoteResponse,
  type RPCReply,
  type RPCRequest,
  type TimeoutNowRequest,
  TimeoutNowResponse,
} from '../raft/ports/messages.ts';
import {
  type AppendPipeline,
  type LoopbackTransport,
  type PeerName,
  RPC,
  type RPCResponse,
  type Transport,
  type WithDisconnectHandler,
} from '../raft/ports/transport.ts';
import { cloneMessage } from './clone-message.ts';
import { Inbox } from './inbox.ts';
import { limitBytes } from './limit-bytes.ts';
import { type AppendDone, BoundedPipeline } from './network/pipeline.ts';

/** Number of requests a transport queues before senders must wait. */
const CONSUMER_CAPACITY = 16;
/** Requests in flight in one pipeline. */
const PIPELINE_CAPACITY = 16;
/** Go's send timeout, in milliseconds. */
const DEFAULT_TIMEOUT_MS = 500;
/** The timeout is multiplied by this factor for snapshots and leadership transfers. */
const SLOW_CALL_FACTOR = 10;

/** Options for running an {@link InmemTransport} in a simulation. No Go equivalent. */
export interface InmemTransportOptions {
  /** The time source. Default: the system clock. */
  readonly clock?: Clock;
  /** @internal Requests in the consumer's buffer before senders must wait; 0 or more. Default 16. */
  readonly consumerCapacity?: number;
}

interface Call {
  fail(error: Error): void;
}

/**
 * An in-memory transport for nodes in the same process. Add routes with {@link
 * InmemTransport.connect}; each route is one-way. The timeout applies separately to sending a
 * request and to waiting for its response, and is ten times longer for `installSnapshot` and
 * `timeoutNow`.
 *
 * A failed RPC rejects with the peer's error, `ErrTransportShutdown`, or a `RaftError`:
 * `ERR_PEER_UNREACHABLE` if the peer is not connected, `ERR_TRANSPORT_TIMEOUT` if it does not
 * accept the request or respond in time, or `ERR_INVALID_TRANSPORT_RESULT` if the response has the
 * wrong type. Go: `InmemTransport`.
 */
export class InmemTransport implements LoopbackTransport, WithDisconnectHandler {
  /** @internal */
  readonly sharedRead: SharedRead = SHARED_READ;
  readonly #localAddr: ServerAddress;
  readonly #timeoutMs: number;
  readonly #clock: Clock;
  readonly #inbox: Inbox;
  readonly #peers = new Map<ServerAddress, InmemTransport>();
  readonly #pipelines = new Map<AppendPipeline, ServerAddress>();
  readonly #calls = new Set<Call>();
  #disconnectHandler: (peer: PeerName) => void = () => {};

  constructor(localAddr: ServerAddress, timeoutMs: number, options: InmemTransportOptions = {}) {
    assertString('addr', localAddr);
    checkTimeout(timeoutMs);
    assertOptions('options', options, ['clock', 'consumerCapacity']);
    this.#localAddr = localAddr;
    this.#timeoutMs = timeoutMs;
    checkClock(options.clock);
    this.#clock = options.clock ?? systemClock;
    this.#inbox = new Inbox(options.consumerCapacity ?? CONSUMER_CAPACITY);
  }

  consumer(): Channel<RPC> {
    return this.#inbox;
  }

  localAddr(): ServerAddress {
    return this.#localAddr;
  }

  /**
   * Does nothing: heartbeats go to the consumer like any other request. Go:
   * `InmemTransport.SetHeartbeatHandler`.
   */
  setHeartbeatHandler(_handler: ((rpc: RPC) => void) | null): void {}

  /** Calls `handler` when a transport with a route to this one is closed. */
  setDisconnectHandler(handler: (peer: PeerName) => void): void {
    checkFunction('handler', handler);
    checkSyncFunction('handler', handler);
    this.#disconnectHandler = handler;
  }

  async isRefused(_id: ServerID, target: ServerAddress): Promise<boolean> {
    const peer = this.#peers.get(target);
    if (peer === undefined) return false;
    return peer.#inbox.closed;
  }

  encodePeer(_id: ServerID, addr: ServerAddress): Uint8Array {
    return utf8(addr);
  }

  decodePeer(bytes: Uint8Array): ServerAddress {
    return utf8ToString(bytes);
  }

  /**
   * Adds a route to `peer`. Throws a `TypeError` if `transport` is not an `InmemTransport`. Go:
   * `InmemTransport.Connect`.
   */
  connect(peer: ServerAddress, transport: Transport): void {
    assertString('peer', peer);
    if (!(transport instanceof InmemTransport)) {
      throw new TypeError(`cannot connect to ${peer}: its transport is not an InmemTransport`);
    }
    if (!this.#inbox.closed) this.#peers.set(peer, transport);
  }

  /**
   * Removes the route to `peer` and closes its pipelines. Requests that the peer has already
   * received are still answered. Go: `InmemTransport.Disconnect`.
   */
  disconnect(peer: ServerAddress): void {
    assertString('peer', peer);
    this.#peers.delete(peer);
    for (const [pipeline, target] of this.#pipelines) {
      if (target === peer) void pipeline.close();
    }
  }

  disconnectAll(): void {
    this.#peers.clear();
    for (const pipeline of this.#pipelines.keys()) void pipeline.close();
  }

  /**
   * Closes the transport and its consumer. In-flight RPCs reject with `ErrTransportShutdown`. Go:
   * `InmemTransport.Close`.
   */
  async close(): Promise<void> {
    const peers = new Set(this.#peers.values());
    this.disconnectAll();
    for (const call of this.#calls) call.fail(ErrTransportShutdown);
    this.#inbox.close();
    for (const peer of peers) peer.#disconnectHandler({ id: '', address: this.#localAddr });
  }

  /** Closes the transport at the end of an `await using` block. No Go equivalent. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async appendEntriesPipeline(_id: ServerID, target: ServerAddress): Promise<AppendPipeline> {
    const peer = this.#peer(target);
    const calls = new Set<Call>();
    const pipeline = new BoundedPipeline(
      {
        send: (args, done) => this.#sendPipelined(peer, args, calls, done),
        close: () => {
          this.#pipelines.delete(pipeline);
          for (const call of calls) call.fail(ErrPipelineShutdown);
        },
      },
      { maxInFlight: PIPELINE_CAPACITY, timeoutMs: this.#timeoutMs, clock: this.#clock },
    );
    this.#pipelines.set(pipeline, target);
    return pipeline;
  }

  appendEntries(
    _id: ServerID,
    target: ServerAddress,
    args: AppendEntriesRequest,
  ): Promise<AppendEntriesResponse> {
    return this.#call(target, args, AppendEntriesResponse);
  }

  requestVote(
    _id: ServerID,
    target: ServerAddress,
    args: RequestVoteRequest,
  ): Promise<RequestVoteResponse> {
    return this.#call(target, args, RequestVoteResponse);
  }

  requestPreVote(
    _id: ServerID,
    target: ServerAddress,
    args: RequestPreVoteRequest,
  ): Promise<RequestPreVoteResponse> {
    return this.#call(target, args, RequestPreVoteResponse);
  }

  installSnapshot(
    _id: ServerID,
    target: ServerAddress,
    args: InstallSnapshotRequest,
    data: AsyncIterable<Uint8Array>,
  ): Promise<InstallSnapshotResponse> {
    const state = limitBytes(args.size, data);
    return this.#call(target, args, InstallSnapshotResponse, SLOW_CALL_FACTOR, state);
  }

  timeoutNow(
    _id: ServerID,
    target: ServerAddress,
    args: TimeoutNowRequest,
  ): Promise<TimeoutNowResponse> {
    return this.#call(target, args, TimeoutNowResponse, SLOW_CALL_FACTOR);
  }

  #peer(target: ServerAddress): InmemTransport {
    if (this.#inbox.closed) throw ErrTransportShutdown;
    const peer = this.#peers.get(target);
    if (peer === undefined || peer.#inbox.closed) {
      throw new RaftError('ERR_PEER_UNREACHABLE', `failed to connect to peer: ${target}`);
    }
    return peer;
  }

  async #call<T extends RPCReply>(
    target: ServerAddress,
    args: RPCRequest,
    kind: new (fields: Record<string, never>) => T,
    timeoutFactor = 1,
    reader: AsyncIterable<Uint8Array> | null = null,
  ): Promise<T> {
    const peer = this.#peer(target);
    const response = await new Promise<RPCReply | null>((resolve, reject) => {
      this.#exchange(peer, args, reader, {
        timeoutMs: timeoutFactor * this.#timeoutMs,
        sendTimeoutText: 'send timed out',
        sent: () => {},
        done: ({ error, response }) => (error === null ? resolve(response) : reject(error)),
      });
    });
    return expectResponse(response, kind);
  }

  #sendPipelined(
    peer: InmemTransport,
    args: AppendEntriesRequest,
    calls: Set<Call>,
    done: AppendDone,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const call = this.#exchange(peer, args, null, {
        timeoutMs: this.#timeoutMs,
        sendTimeoutText: 'command enqueue timeout',
        sent: resolve,
        done: ({ error, response }) => {
          calls.delete(call);
          if (error !== null) reject(error); // no-op once the request has been sent
          if (response === null || response instanceof AppendEntriesResponse) {
            done(error, response ?? new AppendEntriesResponse({}));
          } else done(error ?? unexpectedResponseError(AppendEntriesResponse, response), null);
        },
      });
      calls.add(call);
    });
  }

  /** Delivers a request to a peer and waits for the response. Each step has its own timeout. */
  #exchange(
    peer: InmemTransport,
    args: RPCRequest,
    reader: AsyncIterable<Uint8Array> | null,
    exchange: Exchange,
  ): Call {
    let timer: TimerHandle | undefined;
    let withdraw = (): void => {};
    const finish = (result: RPCResponse): void => {
      if (!this.#calls.delete(call)) return;
      timer?.cancel();
      withdraw();
      exchange.done(
        result.response ? { ...result, response: cloneMessage(result.response) } : result,
      );
    };
    const call: Call = { fail: (error) => finish({ response: null, error }) };
    const expireWith = (text: string): void => {
      timer?.cancel();
      if (exchange.timeoutMs === 0) return;
      timer = this.#clock.setTimer(exchange.timeoutMs, () =>
        call.fail(new RaftError('ERR_TRANSPORT_TIMEOUT', text)),
      );
    };
    this.#calls.add(call);
    expireWith(exchange.sendTimeoutText);
    withdraw = peer.#inbox.deliver(new RPC(cloneMessage(args), reader, finish), () => {
      expireWith('command timed out');
      exchange.sent();
    });
    return call;
  }
}

/** A request in flight. */
interface Exchange {
  /** Timeout in milliseconds, applied separately to the send and the response; 0 disables it. */
  readonly timeoutMs: number;
  readonly sendTimeoutText: string;
  readonly sent: () => void;
  readonly done: (result: RPCResponse) => void;
}

/** Checks the type of `response` and returns it. As over TCP, `null` becomes an empty response. */
export function expectResponse<T extends RPCReply>(
  response: RPCReply | null,
  kind: new (fields: Record<string, never>) => T,
): T {
  if (response === null) return new kind({});
  if (response instanceof kind) return response;
  throw unexpectedResponseError(kind, response);
}

function unexpectedResponseError(kind: { readonly name: string }, response: RPCReply): RaftError {
  return new RaftError(
    'ERR_INVALID_TRANSPORT_RESULT',
    `expected a ${kind.name} from the peer, got a ${response.kind}`,
  );
}

/** Returns a unique address: 16 random bytes formatted as a UUID. Go: `NewInmemAddr`. */
export function newInmemAddr(random: Random = systemRandom): ServerAddress {
  checkMethods('random', random, ['next']);
  checkSyncMethods('random', random, ['next']);
  const bytes = Array.from({ length: 16 }, () => randomInteger(random, 0, 255));
  const hex = bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/**
 * Creates an in-memory transport with a 500 ms timeout, and returns its address and the transport.
 * Generates a random address if `addr` is empty.
 * Go: `NewInmemTransport`.
 */
export function newInmemTransport(
  addr: ServerAddress = '',
  options: InmemTransportOptions = {},
): [ServerAddress, InmemTransport] {
  return newInmemTransportWithTimeout(addr, DEFAULT_TIMEOUT_MS, options);
}

/**
 * Creates an in-memory transport that waits up to `timeout` milliseconds for a peer; 0 disables the
 * timeout.
 * Go: `NewInmemTransportWithTimeout`.
 */
export function newInmemTransportWithTimeout(
  addr: ServerAddress,
  timeout: number,
  options: InmemTransportOptions = {},
): [ServerAddress, InmemTransport] {
  const address = addr === '' ? newInmemAddr() : addr;
  return [address, new InmemTransport(address, timeout, options)];
}
