import { type Deferred, newDeferred } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { isReader, type StreamConnection } from './stream-layer.ts';

/** Incoming connections that wait to be accepted. */
export class AcceptQueue {
  readonly #ready: StreamConnection[] = [];
  #waiting: Deferred<StreamConnection> | null = null;
  #takesReaders = false;
  #isClosed = false;

  /** Adds a connection, or closes it at once after `close`. */
  push(connection: StreamConnection): void {
    if (this.#isClosed) connection.destroy();
    else if (this.#waiting === null) this.#ready.push(connection);
    else if (isReader(connection) && !this.#takesReaders) connection.destroy();
    else {
      this.#waiting.resolve(connection);
      this.#waiting = null;
    }
  }

  /**
   * The next connection, for one caller at a time; rejects if accepting failed.
   *
   * @param withReaders false closes the connections of readers, who may see only the status
   */
  next(withReaders = false): Promise<StreamConnection> {
    this.#takesReaders = withReaders;
    let connection = this.#ready.shift();
    while (connection !== undefined && isReader(connection) && !withReaders) {
      connection.destroy();
      connection = this.#ready.shift();
    }
    if (connection !== undefined) return Promise.resolve(connection);
    if (this.#isClosed) return Promise.reject(listenerClosed());
    this.#waiting = newDeferred();
    return this.#waiting.promise;
  }

  /** Accepting failed. */
  fail(error: Error): void {
    this.#waiting?.reject(error);
    this.#waiting = null;
  }

  /** Closes the connections that were not accepted, and accepts no more. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#ready.splice(0)) connection.destroy();
    this.fail(listenerClosed());
  }
}

function listenerClosed(): RaftError {
  return new RaftError('ERR_LISTENER_CLOSED', 'use of closed network connection');
}
