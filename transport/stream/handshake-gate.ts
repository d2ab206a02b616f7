import type net from 'node:net';
import { Duplex } from 'node:stream';
import type tls from 'node:tls';
import { RaftError } from '../../internal/raft-error.ts';
import { systemClock, type TimerHandle } from '../../internal/time/clock.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { type Handshake, HandshakeScheduler } from './handshake-scheduler.ts';
import { joinHostPort } from './socket-address.ts';

/**
 * The maximum number of bytes that TLS reads from an unauthenticated client. OpenSSL checks every
 * signature in a chain in one uninterruptible call. This limits the number of signatures, but not
 * their cost: a crafted chain that fits still takes seconds. Three RSA-4096 certificates and a
 * post-quantum key share need about 7 KiB.
 */
export const MAX_HANDSHAKE_BYTES = 10 * 1024;

/** Options for {@link HandshakeGate}. */
export interface HandshakeGateOptions {
  readonly maxHandshakes: number;
  /** How long a client has to authenticate after its connection is accepted. */
  readonly timeoutMs: number;
  /** Called when a handshake completes. To reject the client, destroy the socket synchronously. */
  secured(socket: tls.TLSSocket): void;
  /** Reports a handshake that failed. Its connection is already closed. */
  failed(address: ServerAddress, error: Error): void;
}

/** The events of a `tls.Server` that concern one connection. */
interface TLSEvents {
  secured(socket: tls.TLSSocket): void;
  failed(error: Error): void;
}

interface GateContext extends HandshakeGateOptions {
  readonly scheduler: HandshakeScheduler;
  startTLS(stream: Duplex, events: TLSEvents): void;
}

/**
 * Creates an error with its own code. Log lines are rate-limited per error code, so a flood of
 * these errors cannot suppress the line about a rejected certificate.
 */
function socketError(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

type Callback = (error?: Error | null) => void;

/**
 * The stream between a TCP socket and TLS. It is needed because Node cannot limit what TLS reads
 * from a TCP socket. Until the client is authenticated, it holds input until the scheduler runs the
 * handshake. Afterward it passes everything through: it cannot be removed, because Node cannot
 * move a TLS session to another stream.
 */
class GatedStream extends Duplex implements Handshake {
  readonly source: string;
  readonly #socket: net.Socket;
  readonly #gate: GateContext;
  readonly #address: ServerAddress;
  readonly #deadline: TimerHandle;
  #state: 'handshaking' | 'authenticated' | 'refused' = 'handshaking';
  /** Input that TLS has not seen. The socket is paused while there is any. */
  #held: Buffer | null = null;
  #passedBytes = 0;

  constructor(socket: net.Socket, gate: GateContext) {
    // Closing this stream closes the TLS socket, which may still have data to be read.
    super({ autoDestroy: false });
    this.#socket = socket;
    this.#gate = gate;
    this.source = socket.remoteAddress ?? 'unknown';
    this.#address = joinHostPort(this.source, socket.remotePort ?? 0);
    this.#deadline = systemClock.setTimer(gate.timeoutMs, () =>
      this.#refuse(socketError('ERR_TLS_HANDSHAKE_TIMEOUT', 'TLS handshake timeout')),
    );
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('end', () => this.#onEnd());
    socket.on('error', (error) => {
      if (this.#state === 'authenticated') this.destroy(error);
      else this.#refuse(error);
    });
  }

  get hasInput(): boolean {
    return this.#held !== null;
  }

  step(): boolean {
    const held = this.#held;
    if (held === null) return false;
    this.#held = null;
    const allowed = held.subarray(0, MAX_HANDSHAKE_BYTES - this.#passedBytes);
    try {
      if (this.#passedBytes === 0) this.#startTLS();
      this.#passedBytes += allowed.length;
      // `push` may defer delivery, and TLS must do its work now, while the scheduler measures it.
      this.emit('data', allowed);
    } catch (thrown) {
      this.#refuse(asError(thrown));
    }
    const isAuthenticated = this.#state === 'authenticated';
    if (this.destroyed) return isAuthenticated;
    if (!isAuthenticated && this.#passedBytes === MAX_HANDSHAKE_BYTES) {
      const text =
        `the TLS handshake exceeds the limit of ${MAX_HANDSHAKE_BYTES} bytes: ` +
        'use a shorter certificate chain';
      this.#refuseSoon(new RaftError('ERR_TLS', text));
      return false;
    }
    // A member sends its first request immediately after the handshake.
    if (allowed.length < held.length) this.push(held.subarray(allowed.length));
    if (this.#socket.readableEnded) this.#onEnd();
    else this.#socket.resume();
    return isAuthenticated;
  }

  evict(): void {
    const text = `too many TLS handshakes in progress: the limit is ${this.#gate.maxHandshakes}`;
    this.#refuse(socketError('ECONNABORTED', text));
  }

  abort(): void {
    this.#state = 'refused';
    this.destroy();
  }

  override _read(): void {
    if (this.#state === 'authenticated') this.#socket.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: Callback): void {
    this.#socket.write(chunk, done);
  }

  override _writev(chunks: { chunk: Buffer }[], done: Callback): void {
    this.#socket.write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: Callback): void {
    this.#socket.end(done);
  }

  override _destroy(error: Error | null, done: Callback): void {
    this.#deadline.cancel();
    this.#gate.scheduler.remove(this);
    this.#socket.destroy();
    done(error);
  }

  #startTLS(): void {
    this.#gate.startTLS(this, {
      secured: (socket) => this.#onSecured(socket),
      failed: (error) => this.#refuse(error),
    });
  }

  #onData(chunk: Buffer): void {
    if (this.#state === 'authenticated') {
      if (!this.push(chunk)) this.#socket.pause();
      return;
    }
    this.#held = chunk;
    this.#socket.pause();
    this.#gate.scheduler.wake();
  }

  #onEnd(): void {
    if (this.#state === 'authenticated') this.push(null);
    else if (this.#held === null) this.#refuseSoon(socketError('ECONNRESET', 'socket hang up'));
  }

  #onSecured(socket: tls.TLSSocket): void {
    // A TLS socket only knows its addresses if it sits directly on a TCP socket.
    for (const name of ['localAddress', 'localPort', 'remoteAddress', 'remotePort'] as const) {
      Object.defineProperty(socket, name, { value: this.#socket[name] });
    }
    this.#deadline.cancel();
    this.#gate.secured(socket);
    if (socket.destroyed) this.abort();
    else this.#state = 'authenticated';
  }

  /**
   * Refuses the client after pending I/O. TLS reports errors asynchronously, so if the last input
   * caused one, the delay lets that error be logged instead of `error`.
   */
  #refuseSoon(error: Error): void {
    systemClock.afterIO(() => this.#refuse(error));
  }

  #refuse(error: Error): void {
    const isFirstFailure = this.#state === 'handshaking';
    this.abort();
    if (isFirstFailure) this.#gate.failed(this.#address, error);
  }
}

/**
 * Limits the resources that unauthenticated clients of a TLS server can use. The gate limits the
 * bytes that TLS reads from each client, and its {@link HandshakeScheduler} limits the number of
 * handshakes and their CPU time. The gate's callbacks replace the server's `secureConnection` and
 * `tlsClientError` events.
 *
 * It does not stop an attacker, and should not grow to inspect certificates: the port needs a
 * firewall instead (SECURITY.md#denial-of-service-on-a-tls-port).
 */
export class HandshakeGate {
  readonly #scheduler: HandshakeScheduler;

  constructor(server: tls.Server, options: HandshakeGateOptions) {
    const scheduler = new HandshakeScheduler(options.maxHandshakes, { ...systemClock, cpuMs });
    this.#scheduler = scheduler;
    // Node's own listener starts TLS on any duplex stream. Detach it, so that it can be called
    // later, when the scheduler first runs the handshake.
    const listeners = server.listeners('connection');
    server.removeAllListeners('connection');
    const startTLS = (stream: Duplex, events: TLSEvents): void => {
      // The server's events do not say which stream they are about, so each stream gets a view of
      // the server with its own `emit`.
      const emit = (event: string, value: tls.TLSSocket & Error): void => {
        if (event === 'secureConnection') events.secured(value);
        else if (event === 'tlsClientError') events.failed(value);
      };
      const view: unknown = Object.create(server, { emit: { value: emit } });
      for (const listener of listeners) Reflect.apply(listener, view, [stream]);
    };
    const context = { ...options, scheduler, startTLS };
    server.on('connection', (socket: net.Socket) => {
      scheduler.add(new GatedStream(socket, context));
    });
  }

  /** Aborts the handshakes in progress. Authenticated connections stay open. */
  abortHandshakes(): void {
    this.#scheduler.abortAll();
  }
}
