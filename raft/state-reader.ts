import { RaftError } from '../internal/raft-error.ts';
import { asError, throwIfError } from './errors.ts';
import type { LateCalls } from './late-calls.ts';
import type { CountingReader } from './ports/snapshot.ts';

type Read = IteratorResult<Uint8Array, undefined>;

const END: Read = Object.freeze({ done: true, value: undefined });

function lateReadError(): RaftError {
  const text =
    'the state machine was still reading a snapshot after its method had returned: restore(), ' +
    'checkRestore() and stage() must await all their reads, and destroy a stream that they abandon';
  return new RaftError('ERR_SNAPSHOT_CLOSED', text);
}

/**
 * The stream from which an FSM reads a snapshot. It reports an end only at the end of the data. As
 * in Go, it keeps its position if the FSM leaves one loop and starts another.
 */
export class StateReader implements CountingReader {
  readonly #source: AsyncIterable<Uint8Array>;
  readonly #sizeBytes: number | null;
  #chunks: AsyncIterator<Uint8Array> | null = null;
  #readBytes = 0;
  #failure: Error | null = null;
  #hasSourceEnded = false;
  /** True from a read until the FSM leaves its loop, or destroys its stream. */
  #isInLoop = false;
  #pendingReads = 0;
  #isDelegated = false;
  #hasReturned = false;
  /** True once a late read cannot matter: the method has failed, or was a check that stopped early. */
  #isDecided = false;
  /** Set once the FSM's method has succeeded. */
  #lateCalls: LateCalls | undefined;

  /**
   * @param source its owner releases it
   * @param sizeBytes the length of `source`, or null if it is unknown
   */
  constructor(source: AsyncIterable<Uint8Array>, sizeBytes: number | null) {
    this.#source = source;
    this.#sizeBytes = sizeBytes;
  }

  /**
   * Declares that the data of `reader` reaches the FSM through a second `StateReader`, which alone
   * can tell whether a read was abandoned. Returns the size for that reader.
   */
  static delegate(reader: AsyncIterable<Uint8Array>): number | null {
    if (!(reader instanceof StateReader)) return null;
    reader.#isDelegated = true;
    return reader.#sizeBytes;
  }

  /** The error of the first read that failed. */
  get failure(): Error | null {
    return this.#failure;
  }

  count(): number {
    return this.#readBytes;
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array, undefined> {
    return {
      // Deno's node:stream/consumers requires an iterable iterator.
      [Symbol.asyncIterator]() {
        return this;
      },
      next: () => {
        this.#isInLoop = true;
        const read = this.#read();
        // The node reports the failure, even of a read that the FSM has abandoned.
        read.catch(() => {});
        return read;
      },
      return: async () => {
        this.#isInLoop = false;
        return END;
      },
    };
  }

  /**
   * Runs the FSM method that reads this stream. Also rejects if the method ignores a failed read,
   * or returns while it is still reading, because the FSM has then seen only a part of the state.
   *
   * @param lateCalls is told if the FSM reads on after the method has succeeded
   */
  readWith(method: () => unknown, lateCalls?: LateCalls): Promise<void> {
    return this.#run(method, false, lateCalls);
  }

  /** Like {@link readWith}, for a method that changes no state, and so may stop after any read. */
  checkWith(method: () => unknown): Promise<void> {
    return this.#run(method, true);
  }

  async #run(method: () => unknown, isCheck: boolean, lateCalls?: LateCalls): Promise<void> {
    try {
      throwIfError(await method());
      if (this.#failure !== null) throw this.#failure;
      this.#isDecided = isCheck && this.#readBytes > 0;
      if (this.#isDecided || this.#isComplete || this.#isDelegated) return;
      if (this.#isInLoop && this.#pendingReads > 0) throw lateReadError();
      this.#lateCalls = lateCalls;
      lateCalls?.expect();
    } catch (error) {
      this.#isDecided = true;
      throw error;
    } finally {
      this.#hasReturned = true;
    }
  }

  get #isComplete(): boolean {
    return this.#hasSourceEnded || this.#readBytes === this.#sizeBytes;
  }

  async #read(): Promise<Read> {
    if (this.#failure !== null) throw this.#failure;
    if (this.#hasReturned) return this.#readLate();
    this.#pendingReads += 1;
    try {
      this.#chunks ??= this.#source[Symbol.asyncIterator]();
      const next = await this.#chunks.next();
      if (!this.#hasReturned) return this.#accept(next);
    } catch (thrown) {
      if (!this.#hasReturned) {
        this.#failure ??= asError(thrown);
        throw thrown;
      }
    } finally {
      this.#pendingReads -= 1;
    }
    return this.#isComplete ? END : this.#refuse(lateReadError());
  }

  #accept(next: IteratorResult<Uint8Array>): Read {
    if (next.done !== true) {
      this.#readBytes += next.value.length;
      return next;
    }
    if (this.#readBytes < (this.#sizeBytes ?? 0)) {
      const text = `the snapshot ended after ${this.#readBytes} of its ${this.#sizeBytes} bytes`;
      throw new RaftError('ERR_SNAPSHOT_CORRUPT', text);
    }
    this.#hasSourceEnded = true;
    return END;
  }

  #readLate(): Read | Promise<never> {
    // A stream that reads ahead asks for the end even if its consumer already has every byte.
    if (this.#isComplete) return END;
    const error = lateReadError();
    this.#lateCalls?.reportRead(error);
    return this.#refuse(error);
  }

  /**
   * Answers a read that has outlived the method. An abandoned stream has no listener for an error,
   * which would crash the process, and it must not see an end either. The read therefore never
   * settles, unless its caller has left or nothing else would reveal the mistake.
   */
  #refuse(error: Error): Promise<never> {
    const isKnown = this.#isDecided || this.#lateCalls !== undefined;
    if (isKnown && this.#isInLoop && !this.#isDelegated) return new Promise(() => {});
    throw error;
  }
}
