import type { Logger } from '../../../internal/log/logger.ts';
import { rateLimitLogs } from '../../../internal/log/rate-limit.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';
import { asError, codeOf } from '../../../raft/internal.ts';
import type { StreamConnection, StreamHandler, StreamLayer } from '../../../transport/index.ts';
import {
  AcceptLoop,
  ConnectionLimiter,
  type ConnectionUsage,
  DEFAULT_STALL_TIMEOUT_MS,
  isReader,
  type LimitedConnection,
  writeOwned,
} from '../../../transport/portable.ts';
import {
  encodeChunks,
  encodeFrame,
  FrameReader,
  LARGE_REQUEST_BYTES,
  MultipartResult,
  PROGRESS_ID,
  PROTOCOL_VERSION,
  type ReceivedFrame,
  ResponseKind,
  StreamedResult,
  truncateErrorText,
} from './frames.ts';

/** The approximate memory overhead of each array item in a request. */
const ITEM_OVERHEAD_BYTES = 256;
/** Replaces {@link RequestLimits.pendingRequestBytes} for a read-only client. */
const READER_PENDING_BYTES = 64 * 1024;
/** The time between progress frames: well below the shortest request timeout of one second. */
const PROGRESS_INTERVAL_MS = 250;

/** Handles a request. A thrown error is sent to the caller. */
export type RequestHandler = (
  kind: number,
  body: unknown,
  stream: StreamConnection,
) => Promise<unknown>;

/** Resource limits of a {@link RequestServer}. */
export interface RequestLimits {
  /** Maximum concurrent connections. At the limit, a new connection evicts an existing one. */
  readonly connections: number;
  /** Bytes of incomplete requests. */
  readonly incompleteBytes: number;
  /** Requests started per connection in one event loop iteration. */
  readonly startedAtOnce: number;
  /** In-flight requests per connection at which reading pauses. */
  readonly pendingRequests: number;
  /** In-flight bytes per connection at which reading pauses. A single request may exceed it. */
  readonly pendingRequestBytes: number;
}

/** Options for {@link RequestServer}. */
export interface RequestServerOptions {
  /** Accepts connections that start with the protocol header. */
  readonly layer: StreamLayer;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the request size limit for a kind, in bytes. A larger request closes the connection. */
  readonly maxRequestBytes: (kind: number, stream: StreamConnection) => number;
  /**
   * Checks a request from its header. If it returns an error, the body is discarded as it arrives,
   * the caller receives the error, and the connection stays open.
   */
  readonly screen?: (
    kind: number,
    sizeBytes: number,
    stream: StreamConnection,
  ) => Error | undefined;
  readonly limits: RequestLimits;
  /** How much of {@link RequestLimits.startedAtOnce} a request of a kind uses. Default: 1. */
  readonly startCost?: (kind: number) => number;
  readonly handle: RequestHandler;
}

function encodeResult(id: number, result: unknown): Uint8Array[] {
  const parts = result instanceof MultipartResult ? result.parts : [result ?? null];
  return parts.flatMap((body, index) => {
    const kind = index === parts.length - 1 ? ResponseKind.Result : ResponseKind.Part;
    return encodeChunks({ id, kind, body });
  });
}

/** Serves one connection. Responses may be sent out of order. */
class InboundConnection implements StreamHandler, LimitedConnection {
  readonly #stream: StreamConnection;
  readonly #options: RequestServerOptions;
  readonly #limits: ConnectionLimiter;
  readonly #frames: FrameReader;
  readonly #usage: ConnectionUsage;
  #hasReadVersion = false;
  #inFlight = 0;
  #inFlightBytes = 0;
  #progressTimer: TimerHandle | null = null;
  /** True if a frame has been written since the progress timer was set. */
  #hasWritten = false;
  /** True while the client is not reading responses. */
  #isCongested = false;
  /** Wakes the streamed results that wait for the client to read. */
  #writable: PromiseWithResolvers<void> | null = null;
  /** True while further requests are deferred to the next event loop iteration. */
  #isYielding = false;
  #isPaused = false;
  #hasEnded = false;
  #isClosed = false;

  constructor(stream: StreamConnection, options: RequestServerOptions, limits: ConnectionLimiter) {
    this.#stream = stream;
    this.#options = options;
    this.#limits = limits;
    this.#frames = new FrameReader(
      (kind) => options.maxRequestBytes(kind, stream),
      (kind, sizeBytes) => options.screen?.(kind, sizeBytes, stream),
    );
    this.#usage = limits.add(this);
    stream.start(this);
  }

  isMidMessage(): boolean {
    return !this.#isClosed && this.#usage.bufferedBytes > 0 && !this.#isBlocked();
  }

  timedOut(silenceMs: number): void {
    const text = `i/o timeout: the client stalled mid-message for ${silenceMs} ms`;
    this.#closeWithWarning(new RaftError('ERR_TRANSPORT_TIMEOUT', text));
  }

  destroy(): void {
    this.#isClosed = true;
    this.#progressTimer?.cancel();
    this.#writable?.resolve();
    this.#stream.destroy();
    this.#limits.remove(this.#usage);
  }

  received(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    this.#usage.hasProgressed = true;
    try {
      this.#frames.push(this.#stripVersion(chunk));
    } catch (error) {
      this.#closeWithWarning(asError(error));
      return;
    }
    this.#startRequests();
  }

  ended(): void {
    this.#hasEnded = true;
    this.#updateFlowControl();
  }

  drained(): void {
    this.#isCongested = false;
    this.#writable?.resolve();
    this.#writable = null;
    this.#updateFlowControl();
  }

  failed(): void {
    this.destroy();
  }

  /** Starts the requests that have arrived, until a limit is reached. */
  #startRequests(): void {
    if (this.#isClosed) return;
    const { startedAtOnce } = this.#options.limits;
    let started = 0;
    try {
      const frames = this.#frames.take();
      while (!this.#isBlocked()) {
        const { value: frame } = frames.next();
        if (frame === undefined) break;
        void this.#respond(frame);
        started += this.#options.startCost?.(frame.kind) ?? 1;
        if (started >= startedAtOnce) this.#continueNextTurn();
      }
    } catch (error) {
      this.#closeWithWarning(asError(error));
      return;
    }
    if (started > 0 || this.#usage.bufferedBytes === 0) this.#limits.touch(this.#usage);
    this.#limits.setBufferedBytes(this.#usage, this.#frames.heldBytes);
    this.#limits.watch(this.#usage);
    if (this.#frames.heldBytes > 0 || this.#inFlightBytes >= LARGE_REQUEST_BYTES)
      this.#scheduleProgress();
    this.#updateFlowControl();
  }

  /**
   * Tells the client that a request is still arriving, or that large ones are still being handled.
   * The client cannot find out otherwise: socket buffers hide how much has arrived, and a ping would
   * wait behind the request.
   *
   * With a fixed timeout, a large command on a slow link would be resent forever, and each resend
   * would append another copy. A timeout that only grew with the size would hide a dead connection.
   */
  #scheduleProgress(): void {
    if (this.#isClosed || this.#progressTimer !== null) return;
    this.#hasWritten = false;
    this.#progressTimer = this.#options.clock.setTimer(PROGRESS_INTERVAL_MS, () => {
      if (!this.#hasWritten && !this.#isCongested)
        this.#write(encodeFrame({ id: PROGRESS_ID, kind: ResponseKind.Result, body: null }));
      this.#progressTimer = null;
      if (this.#inFlightBytes >= LARGE_REQUEST_BYTES) this.#scheduleProgress();
    });
  }

  #continueNextTurn(): void {
    this.#isYielding = true;
    this.#options.clock.afterIO(() => {
      this.#isYielding = false;
      this.#updateFlowControl();
    });
  }

  #isBlocked(): boolean {
    if (this.#isYielding || this.#isCongested) return true;
    const { pendingRequests, pendingRequestBytes } = this.#options.limits;
    if (this.#inFlight >= pendingRequests) return true;
    const maxBytes = isReader(this.#stream) ? READER_PENDING_BYTES : pendingRequestBytes;
    return this.#inFlightBytes >= maxBytes;
  }

  /**
   * Pauses or resumes reading according to the limits. Closes the connection once the client has
   * half-closed it and all responses are written.
   */
  #updateFlowControl(): void {
    if (this.#isClosed) return;
    const isBlocked = this.#isBlocked();
    if (isBlocked !== this.#isPaused) {
      this.#isPaused = isBlocked;
      if (isBlocked) this.#stream.pause();
      else this.#stream.resume();
      this.#startRequests();
    } else if (this.#hasEnded && !isBlocked && this.#inFlight === 0) this.#end();
  }

  /** Validates and strips the leading protocol version byte. */
  #stripVersion(chunk: Uint8Array): Uint8Array {
    if (this.#hasReadVersion || chunk.length === 0) return chunk;
    this.#hasReadVersion = true;
    if (chunk[0] === PROTOCOL_VERSION) return chunk.subarray(1);
    const text = `expected version ${PROTOCOL_VERSION} of the request protocol, got ${chunk[0]}`;
    throw new RaftError('ERR_MALFORMED_MESSAGE', `${text}: the caller runs another release`);
  }

  async #respond({ id, kind, body, sizeBytes, rejection }: ReceivedFrame): Promise<void> {
    // At the connection limit, read-only clients are evicted before members.
    this.#usage.hasRequested = !isReader(this.#stream);
    this.#inFlight += 1;
    const costBytes = sizeBytes + (Array.isArray(body) ? body.length * ITEM_OVERHEAD_BYTES : 0);
    this.#inFlightBytes += costBytes;
    let response: Uint8Array[] = [];
    try {
      const result = await (rejection === undefined
        ? this.#options.handle(kind, body, this.#stream)
        : Promise.reject(rejection));
      if (result instanceof StreamedResult)
        this.#writeParts(id, result).catch(() => this.destroy());
      else response = encodeResult(id, result);
    } catch (thrown) {
      const error = asError(thrown);
      const failure = {
        code: truncateErrorText(codeOf(error) || 'ERR_REMOTE'),
        message: truncateErrorText(error.message),
      };
      response = [encodeFrame({ id, kind: ResponseKind.Error, body: failure })];
    }
    this.#inFlight -= 1;
    this.#inFlightBytes -= costBytes;
    if (!this.#isClosed) this.#write(...response);
  }

  async #writeParts(id: number, { parts }: StreamedResult): Promise<void> {
    for await (const { body, isLast } of parts) {
      while (this.#isCongested && !this.#isClosed) {
        this.#writable ??= Promise.withResolvers();
        await this.#writable.promise;
      }
      const kind = isLast ? ResponseKind.Result : ResponseKind.Part;
      if (!this.#isClosed) this.#write(...encodeChunks({ id, kind, body }));
    }
  }

  #write(...frames: Uint8Array[]): void {
    this.#hasWritten = true;
    for (const frame of frames) if (!writeOwned(this.#stream, frame)) this.#isCongested = true;
    this.#updateFlowControl();
  }

  /**
   * Ends the stream. It closes only after the last responses are flushed, which never happens if
   * the client stops reading, so it counts toward the limits until then.
   */
  #end(): void {
    this.#isClosed = true;
    this.#progressTimer?.cancel();
    this.#writable?.resolve();
    this.#stream.end();
    void this.#stream.closed.then(() => this.#limits.remove(this.#usage));
  }

  #closeWithWarning(error: Error): void {
    const { remoteAddress: from } = this.#stream;
    this.#options.logger.warn(
      { from, error },
      'closed a connection after an invalid or incomplete request',
    );
    this.destroy();
  }
}

/** Serves requests on all connections of a stream layer. */
export class RequestServer {
  readonly #accepting: AcceptLoop<InboundConnection>;

  constructor(given: RequestServerOptions) {
    const options = { ...given, logger: rateLimitLogs(given.logger, given.clock) };
    const { layer, clock, logger } = options;
    const { connections, incompleteBytes } = options.limits;
    const limits = new ConnectionLimiter(
      {
        maxConnections: Math.min(connections, layer.maxConnections ?? connections),
        maxBytes: incompleteBytes,
        silenceMs: DEFAULT_STALL_TIMEOUT_MS,
      },
      clock,
      logger,
    );
    const serve = (stream: StreamConnection) => new InboundConnection(stream, options, limits);
    this.#accepting = new AcceptLoop(layer, { clock, logger, serve, withReaders: true });
  }

  /** Closes every connection but keeps listening. */
  closeConnections(): void {
    for (const connection of this.#accepting.connections) connection.destroy();
  }

  /** Stops listening and closes every connection. */
  close(): Promise<void> {
    return this.#accepting.close();
  }
}
