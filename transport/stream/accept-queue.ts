import { RaftError } from '../../internal/raft-error.ts';
import { isReader, type StreamConnection } from './stream-layer.ts';

/** A queue of incoming connections waiting to be accepted. */
export class AcceptQueue {
  readonly #ready: StreamConnection[] = [];
  #waiting: PromiseWithResolvers<StreamConnection> | null = null;
  #acceptsReaders = false;
  #isClosed = false;

  /** Enqueues a connection, or destroys it if the queue is closed. */
  push(connection: StreamConnection): void {
    if (this.#isClosed) connection.destroy();
    else if (this.#waiting === null) this.#ready.push(connection);
    else if (isReader(connection) && !this.#acceptsReaders) connection.destroy();
    else {
      this.#waiting.resolve(connection);
      this.#waiting = null;
    }
  }

  /**
   * Resolves with the next connection, or rejects if accepting fails. Only one call may be pending.
   *
   * @param withReaders whether to return connections from read-only clients instead of closing them
   */
  next(withReaders = false): Promise<StreamConnection> {
    this.#acceptsReaders = withReaders;
    let connection = this.#ready.shift();
    while (connection !== undefined && isReader(connection) && !withReaders) {
      connection.destroy();
      connection = this.#ready.shift();
    }
    if (connection !== undefined) return Promise.resolve(connection);
    if (this.#isClosed) return Promise.reject(listenerClosed());
    this.#waiting = Promise.withResolvers();
    return this.#waiting.promise;
  }

  /** Rejects the pending `next` call, if any. */
  fail(error: Error): void {
    this.#waiting?.reject(error);
    this.#waiting = null;
  }

  /** Closes the queue and destroys the connections still in it. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#ready.splice(0)) connection.destroy();
    this.fail(listenerClosed());
  }
}

function listenerClosed(): RaftError {
  return new RaftError('ERR_LISTENER_CLOSED', 'use of closed network connection');
}
