import type { RequestID } from '../request-id.ts';

/** A request to confirm the leadership; replies to requests after `round` count. */
export interface PendingRead {
  readonly requestID: RequestID;
  readonly round: number;
  /** The index to read at; undefined for `verifyLeader`. */
  readonly readIndex: number | undefined;
}

/** Requests that wait for a quorum, in order of arrival. */
export class PendingReads {
  #reads: PendingRead[] = [];
  /** Reads that arrived before this leadership had committed an entry. */
  readonly #tooEarly: RequestID[] = [];

  get isEmpty(): boolean {
    return this.#reads.length === 0;
  }

  ask(read: PendingRead): void {
    this.#reads.push(read);
  }

  /** Removes and returns all requests made before `round` was sent. */
  answered(round: number): PendingRead[] {
    let count = 0;
    for (const read of this.#reads) {
      if (read.round >= round) break;
      count += 1;
    }
    return this.#reads.splice(0, count);
  }

  hold(requestID: RequestID): void {
    this.#tooEarly.push(requestID);
  }

  /** Delays all reads again: the state was replaced by a restore that is not committed yet. */
  holdAgain(): void {
    for (const { requestID, readIndex } of this.#reads) {
      if (readIndex !== undefined) this.hold(requestID);
    }
    this.#reads = this.#reads.filter(({ readIndex }) => readIndex === undefined);
  }

  release(): RequestID[] {
    return this.#tooEarly.splice(0);
  }

  /** Removes and returns all requests, at the end of the leadership. */
  abandon(): RequestID[] {
    return [...this.#reads.splice(0).map(({ requestID }) => requestID), ...this.release()];
  }
}
