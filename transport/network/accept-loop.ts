import type { Logger } from '../../internal/log/logger.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { hasCode } from '../../raft/errors.ts';
import {
  checkConnection,
  type StreamConnection,
  type StreamLayer,
} from '../stream/stream-layer.ts';

/** Wait after the first failure to accept a connection, in milliseconds; doubled each time. */
const FIRST_RETRY_MS = 5;
const LAST_RETRY_MS = 1000;

/** Accepts the connections of a stream layer, one after the other, until it is closed. */
export class AcceptLoop {
  readonly #layer: StreamLayer;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #serve: (stream: StreamConnection) => void;
  #isClosed = false;
  #endWait: () => void = () => {};

  /** @param serve gets each connection */
  constructor(
    layer: StreamLayer,
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
    serve: (stream: StreamConnection) => void,
  ) {
    this.#layer = layer;
    this.#clock = clock;
    this.#logger = logger;
    this.#serve = serve;
    void this.#listen();
  }

  /** Stops listening; connections that were accepted stay. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#endWait();
    return this.#layer.close();
  }

  async #listen(): Promise<void> {
    let retryMs = 0;
    while (!this.#isClosed) {
      try {
        const stream = await this.#layer.accept();
        checkConnection('accept', stream);
        if (this.#isClosed) stream.destroy();
        else this.#serve(stream);
        retryMs = 0;
      } catch (error) {
        // A closed layer accepts no connection any more.
        if (this.#isClosed || hasCode(error, 'ERR_LISTENER_CLOSED')) return;
        this.#logger.error({ error }, 'failed to accept connection');
        retryMs = retryMs === 0 ? FIRST_RETRY_MS : Math.min(retryMs * 2, LAST_RETRY_MS);
        await this.#wait(retryMs);
      }
    }
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(delayMs, resolve);
      this.#endWait = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}
