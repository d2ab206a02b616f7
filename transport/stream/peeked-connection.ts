import { markPrivateStream, recordMethods } from '../../internal/memory/ownership.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import {
  guardedHandler,
  type Origin,
  type StreamConnection,
  type StreamHandler,
  writeAll,
  writeOwned,
} from './stream-layer.ts';

/**
 * A connection whose first byte is read for routing. Events that occur before `start` are buffered
 * and then replayed to the handler.
 */
export class PeekedConnection implements StreamConnection, StreamHandler {
  readonly endWriting?: () => void;
  readonly #stream: StreamConnection;
  readonly #decide: (firstByte: number | null) => boolean;
  /** Events that no handler has received yet. */
  readonly #pendingEvents: ((handler: StreamHandler) => void)[] = [];
  #handler: StreamHandler | null = null;
  #isDecided = false;
  #isPaused = false;
  #isClosed = false;

  static {
    recordMethods(PeekedConnection.prototype);
  }

  /**
   * @param decide called once with the first byte, or `null` if the connection closes first;
   *   returns true to strip the byte from the stream
   */
  constructor(stream: StreamConnection, decide: (firstByte: number | null) => boolean) {
    this.#stream = stream;
    this.#decide = decide;
    markPrivateStream(this, stream);
    if (stream.endWriting !== undefined) this.endWriting = () => stream.endWriting?.();
  }

  get localAddress(): ServerAddress {
    return this.#stream.localAddress;
  }

  get remoteAddress(): ServerAddress {
    return this.#stream.remoteAddress;
  }

  /** @internal */
  get origin(): Origin | undefined {
    return this.#stream.origin;
  }

  get closed(): Promise<void> {
    return this.#stream.closed;
  }

  /** Starts waiting for the first byte. */
  peek(): void {
    this.#stream.start(this);
  }

  start(unguarded: StreamHandler): void {
    const handler = guardedHandler(unguarded, this);
    this.#handler = handler;
    for (
      let event = this.#pendingEvents.shift();
      event !== undefined;
      event = this.#pendingEvents.shift()
    ) {
      if (this.#isClosed) return;
      event(handler);
    }
    if (!(this.#isPaused || this.#isClosed)) this.#stream.resume();
  }

  write(chunk: Uint8Array): boolean {
    return this.#stream.write(chunk);
  }

  /** @internal */
  writeAndFree(chunk: Uint8Array): boolean {
    return writeOwned(this.#stream, chunk);
  }

  writeMany(chunks: readonly Uint8Array[]): boolean {
    return writeAll(this.#stream, chunks);
  }

  pause(): void {
    this.#isPaused = true;
    this.#stream.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#stream.resume();
  }

  end(): void {
    this.#isClosed = true;
    this.#stream.end();
  }

  destroy(): void {
    this.#isClosed = true;
    this.#stream.destroy();
  }

  received(chunk: Uint8Array): void {
    const firstByte = chunk[0];
    if (firstByte === undefined) return;
    if (this.#isDecided) {
      this.#emit((handler) => handler.received(chunk));
      return;
    }
    this.#isDecided = true;
    // Stop reading until the connection has been accepted.
    this.#stream.pause();
    const rest = this.#decide(firstByte) ? chunk.subarray(1) : chunk;
    if (rest.length > 0) this.#emit((handler) => handler.received(rest));
  }

  ended(): void {
    this.#decideOnClose();
    this.#emit((handler) => handler.ended());
  }

  drained(): void {
    this.#emit((handler) => handler.drained());
  }

  failed(error: Error): void {
    this.#decideOnClose();
    this.#emit((handler) => handler.failed(error));
  }

  #decideOnClose(): void {
    if (this.#isDecided) return;
    this.#isDecided = true;
    this.#decide(null);
  }

  #emit(event: (handler: StreamHandler) => void): void {
    if (this.#handler === null || this.#pendingEvents.length > 0) this.#pendingEvents.push(event);
    else event(this.#handler);
  }
}
