import type { Logger } from '../../internal/log/logger.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { sleep } from '../../internal/time/wait.ts';
import { hasCode } from '../../raft/errors.ts';
import {
  checkConnection,
  type StreamConnection,
  type StreamLayer,
} from '../stream/stream-layer.ts';

/** Initial backoff after a failed accept, in milliseconds. Doubles on each failure. */
const MIN_BACKOFF_MS = 5;
const MAX_BACKOFF_MS = 1000;

/** Options for an {@link AcceptLoop}. */
export interface AcceptLoopOptions<Connection> {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether to accept read-only clients, which may only query status. Default: close them. */
  readonly withReaders?: boolean;
  /** Starts serving an accepted stream. */
  serve(stream: StreamConnection): Connection;
  /** Called when a connection's stream has closed. */
  closed?(connection: Connection): void;
}

/** Accepts connections from a stream layer and tracks them until they close. */
export class AcceptLoop<Connection extends { destroy(): void }> {
  readonly #layer: StreamLayer;
  readonly #options: AcceptLoopOptions<Connection>;
  readonly #connections = new Map<StreamConnection, Connection>();
  readonly #closing = new AbortController();

  constructor(layer: StreamLayer, options: AcceptLoopOptions<Connection>) {
    this.#layer = layer;
    this.#options = options;
    void this.#listen();
  }

  /** The open connections. */
  get connections(): Connection[] {
    return [...this.#connections.values()];
  }

  /** Stops listening and closes every connection; resolves when all are closed. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#layer.close();
    const closing = [...this.#connections];
    for (const [, connection] of closing) connection.destroy();
    await Promise.all(closing.map(([stream]) => stream.closed));
  }

  async #listen(): Promise<void> {
    const { signal } = this.#closing;
    let retryMs = 0;
    while (!signal.aborted) {
      try {
        const stream = await this.#layer.accept(this.#options.withReaders ?? false);
        checkConnection('accept', stream);
        if (signal.aborted) stream.destroy();
        else this.#serve(stream);
        retryMs = 0;
      } catch (error) {
        if (signal.aborted || hasCode(error, 'ERR_LISTENER_CLOSED')) return;
        this.#options.logger.error({ error }, 'failed to accept connection');
        retryMs = retryMs === 0 ? MIN_BACKOFF_MS : Math.min(retryMs * 2, MAX_BACKOFF_MS);
        await sleep(this.#options.clock, retryMs, signal);
      }
    }
  }

  #serve(stream: StreamConnection): void {
    const connection = this.#options.serve(stream);
    this.#connections.set(stream, connection);
    void stream.closed.then(() => {
      this.#connections.delete(stream);
      this.#options.closed?.(connection);
    });
  }
}
