import { utf8 } from '../../../internal/bytes.ts';
import { Channel } from '../../../internal/channel.ts';
import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import { codeOf } from '../../../raft/errors.ts';
import { SHARED_READ } from '../../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  type AppendEntriesResponse,
  InstallSnapshotRequest,
  type InstallSnapshotResponse,
  isHeartbeat,
  probeRequest,
  RequestPreVoteRequest,
  type RequestPreVoteResponse,
  RequestVoteRequest,
  type RequestVoteResponse,
  type RPCReply,
  type RPCRequest,
  TimeoutNowRequest,
  type TimeoutNowResponse,
} from '../../../raft/ports/messages.ts';
import { type AppendPipeline, RPC } from '../../../raft/ports/transport.ts';
import { NetworkTransport } from '../../../transport/network/network-transport.ts';
import {
  DefaultTimeoutScale,
  type NetworkTransportConfig,
} from '../../../transport/network/network-transport-config.ts';
import type { StreamConnection } from '../../../transport/stream/stream-layer.ts';
import type { SimProcess } from '../world/scheduler.ts';
import { drawTransportLimits } from '../world/small-limits.ts';
import { RequestSequence } from './delivery-check.ts';
import type { SimEndpoint, SimNetwork } from './network.ts';
import { SimStreamLayer } from './sim-stream-layer.ts';
import { snapshotTimeoutFactor } from './sim-transport.ts';

/** How long a fault's effects, such as delayed messages or broken connections, can linger. */
const RECOVERY_MS = 700;

/** Options of a {@link WatchedTransport}. */
export interface WatchedTransportOptions {
  readonly network: SimNetwork;
  readonly process: SimProcess;
  readonly address: ServerAddress;
  /** The random source for the transport's config and per-connection faults. */
  readonly random: Random;
  /** The RPC timeout, in virtual milliseconds. */
  readonly timeoutMs: number;
  /** See `Profile.timeoutScaleBytes`. Default: 0. */
  readonly timeoutScaleBytes?: number;
  /** See `TransportLimits.maxBytes`. */
  readonly maxBytes: number;
  readonly logger: Logger;
  /** The config of a program that shares its port with Raft. Default: a dedicated listener. */
  readonly shared?: Omit<NetworkTransportConfig, 'timeout'>;
}

/** Wraps inbound RPCs so that the checker observes their responses. */
class WatchedInbox extends Channel<RPC> {
  readonly #inbox: Channel<RPC>;
  readonly #watch: (rpc: RPC) => RPC;
  /** Requests requeued by a snapshot handler, which the checker has already seen. */
  readonly #requeued = new WeakSet<RPC>();

  constructor(inbox: Channel<RPC>, watch: (rpc: RPC) => RPC) {
    super();
    this.#inbox = inbox;
    this.#watch = (rpc) => (this.#requeued.has(rpc) ? rpc : watch(rpc));
  }

  override send(rpc: RPC): Promise<void> {
    this.#requeued.add(rpc);
    return this.#inbox.send(rpc);
  }

  override async receive(signal?: AbortSignal): Promise<IteratorResult<RPC, undefined>> {
    const next = await this.#inbox.receive(signal);
    return next.done === true ? next : { done: false, value: this.#watch(next.value) };
  }

  override tryReceive(): IteratorYieldResult<RPC> | undefined {
    const next = this.#inbox.tryReceive();
    return next === undefined ? undefined : { value: this.#watch(next.value) };
  }
}

/** The real transport on simulated streams, reporting all requests and replies to the checker. */
export class WatchedTransport extends NetworkTransport implements SimEndpoint {
  readonly process: SimProcess;
  readonly address: ServerAddress;
  readonly #network: SimNetwork;
  readonly #layer: SimStreamLayer;
  readonly #watchedInbox: WatchedInbox;
  /** When the transport started listening, in virtual milliseconds. */
  readonly #sinceMs: number;
  /** False if an address provider may override the node's target address. */
  readonly #knowsTargets: boolean;
  /** The number of requests that the node has read but not replied to. */
  #pendingReplies = 0;
  /** When the node last replied to a request other than a heartbeat. */
  #lastReplyMs = 0;
  readonly #hasFixedScale: boolean;
  /** When each pending snapshot was fully written, and when each unpipelined append was started. */
  readonly #writtenMs = new Map<RPCRequest, number>();
  #heartbeatHandler: ((rpc: RPC) => void) | null = null;

  constructor(options: WatchedTransportOptions) {
    const { network, process, address, random, timeoutMs, maxBytes, logger, shared } = options;
    const layer = new SimStreamLayer(network, process, address, random);
    const checkedLogger = {
      ...logger,
      error: (fields: LogFields, message: string) => {
        const { error } = fields;
        if (message === 'failed to decode incoming command') {
          this.#reportIfAny(network.delivery.connectionFailed(String(error)));
        }
        logger.error(fields, message);
      },
    };
    super({
      stream: layer,
      clock: process,
      logger: checkedLogger,
      maxPool: randomInteger(random, 0, 3),
      maxRPCsInFlight: randomInteger(random, 0, 5),
      msgpackUseNewTimeFormat: random.next() < 0.5,
      limits: { ...drawTransportLimits(random, maxBytes), maxWarnings: Number.POSITIVE_INFINITY },
      ...shared,
      timeout: timeoutMs,
      snapshotHandler: () => {
        const handler = shared?.snapshotHandler?.() ?? null;
        return handler && ((rpc) => handler(this.#watched(rpc)));
      },
    });
    this.process = process;
    this.address = address;
    this.#network = network;
    this.#layer = layer;
    this.#watchedInbox = new WatchedInbox(super.consumer(), (rpc) => this.#watched(rpc));
    this.#sinceMs = network.scheduler.nowMs;
    this.#knowsTargets = shared?.serverAddressProvider === undefined;
    const { timeoutScaleBytes = 0 } = options;
    this.#hasFixedScale = timeoutScaleBytes > 0;
    if (this.#hasFixedScale) this.timeoutScale = timeoutScaleBytes;
    if (shared === undefined) network.listen(address, this);
  }

  /** The longest that a pending unpipelined transfer has waited since handing over its last byte. */
  get waitAfterLastByteMs(): number {
    const { nowMs } = this.#network.scheduler;
    return nowMs - Math.min(nowMs, ...this.#writtenMs.values());
  }

  override consumer(): Channel<RPC> {
    return this.#watchedInbox;
  }

  override poolEntries(): boolean {
    const isPooling = super.poolEntries();
    // Otherwise, the node would get copies of the pooled entries.
    if (isPooling) super.consumer(SHARED_READ);
    return isPooling;
  }

  override setHeartbeatHandler(handler: ((rpc: RPC) => void) | null): void {
    this.#heartbeatHandler = handler;
    super.setHeartbeatHandler(handler && ((rpc) => handler(this.#watched(rpc))));
  }

  connected(connection: StreamConnection): void {
    this.#layer.enqueue(connection);
  }

  receive(rpc: RPC): void {
    const { address } = this;
    this.#network.delivery.connected('non-member', address, address);
    this.#network.delivery.requestSent('non-member', address, rpc.command);
    const handler = this.#heartbeatHandler;
    if (handler !== null && isHeartbeat(rpc.command)) handler(rpc);
    else {
      super
        .consumer()
        .send(rpc)
        .catch(() => {});
    }
  }

  override async appendEntriesPipeline(
    id: ServerID,
    target: ServerAddress,
  ): Promise<AppendPipeline> {
    const pipeline = await super.appendEntriesPipeline(id, target);
    const sequence = new RequestSequence();
    return {
      appendEntries: async (args) => {
        const request = new AppendEntriesRequest(this.#withAdvertisedAddress(args));
        const sentMs = this.#network.scheduler.nowMs;
        this.#recordSent(target, request, sequence);
        const future = await pipeline.appendEntries(request);
        void future.error().then((error) => {
          if (error === null) this.#recordReceived(request, future.response());
          else this.#checkFailure(target, sentMs, error);
        });
        return future;
      },
      consumer: () => pipeline.consumer(),
      close: () => pipeline.close(),
    };
  }

  override appendEntries(
    id: ServerID,
    target: ServerAddress,
    args: AppendEntriesRequest,
  ): Promise<AppendEntriesResponse> {
    const request = new AppendEntriesRequest(this.#withAdvertisedAddress(args));
    if (request.entries?.length) this.#writtenMs.set(request, this.#network.scheduler.nowMs);
    // The scale that `installSnapshot` chose for a tiny snapshot must not apply to entries.
    const { timeoutScale } = this;
    if (!this.#hasFixedScale) this.timeoutScale = DefaultTimeoutScale;
    const pending = super.appendEntries(id, target, this.#recordSent(target, request));
    this.timeoutScale = timeoutScale;
    return this.#checkResponse(target, request, pending);
  }

  override requestVote(
    id: ServerID,
    target: ServerAddress,
    args: RequestVoteRequest,
  ): Promise<RequestVoteResponse> {
    const request = new RequestVoteRequest(this.#withAdvertisedAddress(args));
    return this.#checkResponse(
      target,
      request,
      super.requestVote(id, target, this.#recordSent(target, request)),
    );
  }

  override requestPreVote(
    id: ServerID,
    target: ServerAddress,
    args: RequestPreVoteRequest,
  ): Promise<RequestPreVoteResponse> {
    const request = new RequestPreVoteRequest(this.#withAdvertisedAddress(args));
    return this.#checkResponse(
      target,
      request,
      super.requestPreVote(id, target, this.#recordSent(target, request)),
    );
  }

  override timeoutNow(
    id: ServerID,
    target: ServerAddress,
    args: TimeoutNowRequest,
    isWanted = () => true,
  ): Promise<TimeoutNowResponse> {
    const request = new TimeoutNowRequest(this.#withAdvertisedAddress(args));
    const pending = super.timeoutNow(id, target, request, () => {
      const isSent = isWanted();
      // With an address provider, the target address may belong to a different server.
      if (isSent) this.#recordSent(this.#knowsTargets ? target : id, request);
      return isSent;
    });
    return this.#checkResponse(target, request, pending);
  }

  override installSnapshot(
    id: ServerID,
    target: ServerAddress,
    args: InstallSnapshotRequest,
    data: AsyncIterable<Uint8Array>,
  ): Promise<InstallSnapshotResponse> {
    const request = new InstallSnapshotRequest(this.#withAdvertisedAddress(args));
    // Simulated snapshots are tiny but still slow to install, so scale up the timeout.
    if (!this.#hasFixedScale)
      this.timeoutScale = Math.max(args.size, 1) / snapshotTimeoutFactor(args.size);
    this.#writtenMs.set(request, Number.POSITIVE_INFINITY);
    const state = this.#tear(target, request, data);
    const sent = this.#recordSent(target, request);
    return this.#checkResponse(target, request, super.installSnapshot(id, target, sent, state));
  }

  override isRefused(id: ServerID, target: ServerAddress): Promise<boolean> {
    this.#network.delivery.requestSent(this.address, target, probeRequest());
    return super.isRefused(id, target);
  }

  override close(): Promise<void> {
    this.#network.unlisten(this.address, this);
    return super.close();
  }

  /** Applies any advertised address override to a request's header. */
  #withAdvertisedAddress<T extends RPCRequest>(args: T): T {
    const name = this.#network.advertisedAddressOf(this.address);
    if (name === null) return args;
    return { ...args, rpcHeader: { ...args.rpcHeader, addr: utf8(name) } };
  }

  #recordSent<T extends RPCRequest>(
    target: ServerAddress,
    request: T,
    sequence?: RequestSequence,
  ): T {
    this.#network.watcherOf(this.address).requestSent(this.address, target, request);
    this.#network.delivery.requestSent(this.address, target, request, sequence);
    return request;
  }

  #recordReceived(request: RPCRequest, reply: RPCReply): void {
    this.#network.watcherOf(this.address).replyReceived?.(this.address, reply);
    this.#reportIfAny(this.#network.delivery.replyReceived(request, reply));
  }

  /** Awaits a peer's response, checks it and returns it. */
  async #checkResponse<T extends RPCReply>(
    target: ServerAddress,
    request: RPCRequest,
    pending: Promise<T>,
  ): Promise<T> {
    const sentMs = this.#network.scheduler.nowMs;
    try {
      const reply = await pending;
      this.#recordReceived(request, reply);
      return reply;
    } catch (error) {
      this.#checkFailure(target, sentMs, error);
      throw error;
    } finally {
      this.#writtenMs.delete(request);
    }
  }

  /**
   * Checks a failed RPC. Once faults have stopped, a server must read every request sent to it,
   * although it may be slow to respond.
   */
  #checkFailure(target: ServerAddress, sentMs: number, error: unknown): void {
    this.#reportIfAny(this.#network.delivery.callFailed(error));
    const isLate = codeOf(error) === 'ERR_TRANSPORT_TIMEOUT';
    const peer = this.#network.receiverOf(target);
    if (!isLate || !(peer instanceof WatchedTransport) || peer.#pendingReplies > 0) return;
    const quietMs = Math.max(this.#network.healthySinceMs, peer.#sinceMs) + RECOVERY_MS;
    // The response may still be in flight.
    const hasJustReplied = peer.#lastReplyMs > (sentMs + this.#network.scheduler.nowMs) / 2;
    // A process reads nothing while a restore blocks its event loop.
    const wasBlocked = [this, peer].some(
      ({ process }) => process.isPaused || process.resumedMs >= sentMs,
    );
    if (sentMs < quietMs || hasJustReplied || wasBlocked) return;
    const text = `request from ${this.address} timed out although ${target} has no pending requests`;
    this.#network.watcherOf(this.address).violated?.('requests-are-read', text);
  }

  #reportIfAny(message: string | null): void {
    if (message === null || !this.#knowsTargets) return;
    const { address } = this;
    this.#network
      .watcherOf(address)
      .violated?.('messages-arrive-unchanged', `${address} ${message}`);
  }

  #watched(rpc: RPC): RPC {
    this.#network.watcherOf(this.address).requestArrived?.(this.address, rpc.command);
    const { delivery } = this.#network;
    this.#reportIfAny(delivery.requestReceived(this.address, rpc.command));
    this.#pendingReplies += 1;
    return new RPC(rpc.command, rpc.reader, ({ response, error }) => {
      if (!this.process.isAlive) return;
      this.#pendingReplies -= 1;
      if (!isHeartbeat(rpc.command)) this.#lastReplyMs = this.#network.scheduler.nowMs;
      if (response !== null && error === null) {
        const to = this.decodePeer(rpc.command.rpcHeader.addr ?? new Uint8Array(0));
        const watcher = this.#network.watcherOf(this.address);
        watcher.replySent(this.address, to, rpc.command, response);
        delivery.replySent(rpc.command, response);
      } else {
        this.#network.watcherOf(this.address).errorSent?.(this.address, rpc.command);
      }
      rpc.respond(response, error);
    });
  }

  /** Yields a snapshot's chunks, breaking the connection mid-chunk if a fault is planned. */
  async *#tear(
    target: ServerAddress,
    request: RPCRequest,
    data: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of data) {
      if (!this.#network.chunkBreaks()) {
        yield chunk;
        continue;
      }
      // The first half arrives before the connection ends.
      const half = chunk.length >> 1;
      yield chunk.subarray(0, half);
      await this.process.sleep(2 * this.#network.conditions.maxDelayMs);
      this.#network.breakSnapshot(target);
      yield chunk.subarray(half);
    }
    if (this.#writtenMs.has(request)) this.#writtenMs.set(request, this.#network.scheduler.nowMs);
  }
}
