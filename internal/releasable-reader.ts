import { markPrivateStream, recordMethods } from './memory/ownership.ts';
import { RaftError } from './raft-error.ts';
import { hasMethod } from './type-guards.ts';

/**
 * A byte stream that another component may read completely, partly or not at all. Its owner can
 * release the rest afterward, exactly once.
 */
export class ReleasableReader implements AsyncIterable<Uint8Array> {
  /** The underlying stream. Iterate the `ReleasableReader` instead. */
  readonly source: AsyncIterable<Uint8Array>;
  #iterator: AsyncIterator<Uint8Array> | null = null;
  #released = false;
  #isBorrowed = false;

  static {
    recordMethods(ReleasableReader.prototype);
  }

  constructor(source: AsyncIterable<Uint8Array>) {
    this.source = source;
    markPrivateStream(this, source);
  }

  /**
   * Holds a stream that a caller or a transport has opened. Releasing it ends the iteration but
   * does not call `close()`, which might close the connection that the response needs.
   */
  static borrow(source: AsyncIterable<Uint8Array>): ReleasableReader {
    const held = new ReleasableReader(source);
    held.#isBorrowed = true;
    return held;
  }

  /** Returns the same iterator on every call. */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    this.#iterator ??= this.source[Symbol.asyncIterator]();
    return this.#iterator;
  }

  /** Releases the stream, even if it was never read. Never rejects. */
  async release(): Promise<void> {
    if (this.#released) return;
    this.#released = true;
    const endIteration = async () => this[Symbol.asyncIterator]().return?.();
    // `return()` does not reach a stream that was never read, or was read through another iterator.
    // It also waits for a pending read, which on a stalled stream only `close()` can interrupt.
    // Errors in unread data are irrelevant.
    await Promise.allSettled([endIteration(), this.#isBorrowed || closeStream(this.source)]);
  }
}

/** Calls the stream's `close()` or `Symbol.asyncDispose`, if it has one. */
export async function closeStream(stream: object): Promise<void> {
  const method: unknown = Reflect.get(
    stream,
    hasMethod(stream, 'close') ? 'close' : Symbol.asyncDispose,
  );
  if (typeof method === 'function') await method.call(stream);
}

/** Implements the public `ClosableReader` for any stream. */
export class ClosingReader implements AsyncIterable<Uint8Array> {
  readonly #chunks: ReleasableReader;
  readonly #release: (() => Promise<void>) | undefined;
  #ending: Promise<void> | null = null;
  /** True if the data ended before the reader was closed, left or failed. */
  #isComplete = false;

  static {
    recordMethods(ClosingReader.prototype);
  }

  /**
   * @param release frees what `chunks` reads from. A generator cannot do that itself, because its
   *   `finally` block does not run unless it has started
   */
  constructor(chunks: AsyncIterable<Uint8Array>, release?: () => Promise<void>) {
    this.#chunks = new ReleasableReader(chunks);
    this.#release = release;
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array, undefined> {
    return {
      [Symbol.asyncIterator]() {
        return this;
      },
      next: () => this.#next(),
      return: () => this.#end().then(() => ({ done: true, value: undefined })),
    };
  }

  close(): Promise<void> {
    return this.#end();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    try {
      if (this.#ending === null) {
        const next = await this.#chunks[Symbol.asyncIterator]().next();
        if (next.done !== true) return next;
        this.#isComplete ||= this.#ending === null;
      }
    } catch (error) {
      await this.#end();
      throw error;
    }
    await this.#end();
    if (!this.#isComplete) {
      throw new RaftError(
        'ERR_SNAPSHOT_CLOSED',
        'the snapshot reader is closed: open the snapshot again',
      );
    }
    return { done: true, value: undefined };
  }

  #end(): Promise<void> {
    this.#ending ??= this.#chunks
      .release()
      .then(this.#release)
      .catch(() => {});
    return this.#ending;
  }
}
