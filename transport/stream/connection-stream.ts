import { Duplex } from 'node:stream';
import { checkMethods } from '../../internal/checks.ts';
import { clampDelayMs } from '../../internal/time/clock.ts';
import { connectionClosed } from './socket-connection.ts';
import type { StreamConnection } from './stream-layer.ts';

type Callback = (error?: Error | null) => void;

/** A `Duplex` that reads from and writes to a {@link StreamConnection}. */
class ConnectionStream extends Duplex {
  readonly #connection: StreamConnection;
  /** Completes the write that is waiting for the connection to drain. */
  #onDrained: Callback | null = null;
  #hasPeerEnded = false;
  #isClosed = false;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(connection: StreamConnection) {
    super({ allowHalfOpen: true });
    this.#connection = connection;
    connection.start({
      received: (chunk) => {
        this.#idleTimer?.refresh();
        if (!this.push(chunk)) connection.pause();
      },
      ended: () => this.#endReading(),
      drained: () => this.#completeWrite(),
      failed: (error) => this.destroy(error),
    });
    void connection.closed.then(() => this.#onClosed());
  }

  /** Emits `timeout` after `timeoutMs` of inactivity, as a socket does. 0 disables the timeout. */
  setTimeout(timeoutMs: number, onTimeout?: () => void): this {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = undefined;
    if (timeoutMs === 0 || this.destroyed) return this;
    this.#idleTimer = setTimeout(() => this.emit('timeout'), clampDelayMs(timeoutMs)).unref();
    return onTimeout === undefined ? this : this.once('timeout', onTimeout);
  }

  /** Closes the connection once all data is written. `node:http` would otherwise only half-close it. */
  destroySoon(): void {
    this.end(() => this.destroy());
  }

  // `node:http` calls these on any stream. They do nothing, because the layer manages its sockets.
  readonly setKeepAlive = (): this => this;
  readonly setNoDelay = (): this => this;
  readonly ref = (): this => this;
  readonly unref = (): this => this;

  override _read(): void {
    this.#connection.resume();
  }

  override _write(chunk: Uint8Array, _encoding: string, done: Callback): void {
    this.#idleTimer?.refresh();
    if (this.#isClosed) done(connectionClosed());
    // The writer may reuse its buffer after `done`, while the connection still holds the chunk.
    else if (this.#connection.write(new Uint8Array(chunk))) done();
    else this.#onDrained = done;
  }

  override _final(done: Callback): void {
    if (this.#connection.endWriting === undefined) this.#connection.end();
    else this.#connection.endWriting();
    done();
  }

  override _destroy(error: Error | null, done: Callback): void {
    this.setTimeout(0);
    // After `end()`, the connection may still hold data that this stream has reported as written.
    if (error === null && this.writableFinished) this.#connection.end();
    else this.#connection.destroy();
    this.#completeWrite(error ?? connectionClosed());
    done(error);
  }

  #completeWrite(error?: Error): void {
    const done = this.#onDrained;
    this.#onDrained = null;
    done?.(error);
  }

  #endReading(): void {
    this.#hasPeerEnded = true;
    this.push(null);
  }

  /** Data that has already arrived stays readable if the connection ended in an orderly way. */
  #onClosed(): void {
    this.#isClosed = true;
    if (this.writableFinished && this.#connection.endWriting === undefined) this.#endReading();
    else if (this.#hasPeerEnded) this.#completeWrite(connectionClosed());
    else this.destroy(connectionClosed());
  }
}

/**
 * Wraps a connection in a Node.js `Duplex`, so that `node:http`, `node:http2` or gRPC can use it in
 * place of a socket. No Go equivalent: a Go stream layer returns a `net.Conn`.
 *
 * The stream takes over the connection, so do not call the connection's methods afterward. `end()`
 * half-closes the connection, or closes it if it has no `endWriting` method. `destroy()` closes it,
 * after sending the remaining data if the stream has finished.
 * If the connection fails, the stream emits `error`. `setTimeout` works as it does on a socket. The
 * stream has no addresses: read them from the connection.
 *
 * Throws a `RaftError` (`ERR_INVALID_ARGUMENT`) if `connection` is not a `StreamConnection`.
 *
 * @param connection a result of `accept` or `dial` that has not been started
 *
 * @example
 * ```ts
 * import { text } from 'node:stream/consumers';
 * import { createConnectionStream, newMux, newTCPStreamLayer } from 'quorate/transport';
 *
 * const layer = newMux(await newTCPStreamLayer('127.0.0.1:0', null)).layer(0x67);
 * const client = createConnectionStream(await layer.dial(layer.addr(), 1000));
 * const server = createConnectionStream(await layer.accept());
 * server.pipe(server);
 * console.log(await text(client.end('hello')));
 * await layer.close();
 * ```
 * ```text
 * hello
 * ```
 */
export function createConnectionStream(connection: StreamConnection): Duplex {
  checkMethods('connection', connection, ['start', 'write', 'pause', 'resume', 'end', 'destroy']);
  return new ConnectionStream(connection);
}
