import type { Configuration } from './configuration.ts';
import { asError, throwToCaller } from './errors.ts';
import type { OpenSnapshot } from './ports/snapshot.ts';

/**
 * The result of an operation. `error()` is Go's: it resolves with the error or `null` and never
 * rejects. A future is also a promise of its result: it has `then`, `catch` and `finally`, and can
 * be awaited. A failure that is not read causes no unhandled rejection. The type `Future` without
 * an argument holds a future of any kind. Go: `Future`.
 */
export interface Future<T = unknown> extends Promise<T> {
  /** Waits for the end: `null` after success, else the error. Never rejects. Go: `Future.Error`. */
  error(): Promise<Error | null>;
}

/** A future of a log entry. Go: `IndexFuture`. */
export interface IndexFuture<T = unknown> extends Future<T> {
  /**
   * The index of the entry, 0 if it was not appended; throws before the future is done. Go:
   * `IndexFuture.Index`.
   */
  index(): number;
}

/** Whether a command was applied: see {@link ApplyFuture.outcome}. */
export type ApplyOutcome = 'applied' | 'not-applied' | 'unknown';

/** A future of a command. Awaiting it gives the FSM's response. Go: `ApplyFuture`. */
export interface ApplyFuture extends IndexFuture<unknown> {
  /**
   * What the FSM returned; throws before the future is done. `undefined` after a failure.
   * Go: `ApplyFuture.Response`.
   */
  response(): unknown;
  /**
   * Whether the command was applied. The same error can mean either: `ErrRaftShutdown` at the call
   * is "not-applied", in flight it is "unknown". Throws before the future is done. Beyond Go.
   */
  outcome(): ApplyOutcome;
}

/** A future of a configuration that was read. Go: `ConfigurationFuture`. */
export interface ConfigurationFuture extends IndexFuture<Configuration> {
  /** The configuration. Go: `ConfigurationFuture.Configuration`. */
  configuration(): Configuration;
}

/** A future of a snapshot. Go: `SnapshotFuture`. */
export interface SnapshotFuture extends Future<void> {
  /**
   * Opens the snapshot that was taken; works once. Rejects with `ERR_NO_SNAPSHOT` when it is opened
   * again, before the future is done, and after a failure; and with what the store throws.
   * Go: `SnapshotFuture.Open`.
   */
  open(): Promise<OpenSnapshot>;
}

/** A future of a leadership transfer. Go: `LeadershipTransferFuture`. */
export interface LeadershipTransferFuture extends Future<void> {}

/** The error for a future that is read too early. */
function notDone(): Error {
  return new Error('the future is not done; await it or its error() first');
}

/**
 * The implementation of all futures. Settles once; later attempts are ignored. Creates a promise
 * only when needed, so thousands of futures per second stay cheap. Go: `deferError`.
 */
export class SettableFuture<T> implements IndexFuture<T> {
  #state: 'pending' | 'done' | 'failed' = 'pending';
  #value: T | undefined;
  #error: Error | null = null;
  #index = 0;
  #afterwards: (() => void) | undefined;
  /** Further callbacks: most futures have only one, and need no list. */
  #others: (() => void)[] | undefined;

  /** True once the future is done, after success or failure. */
  get isSettled(): boolean {
    return this.#state !== 'pending';
  }

  /** Sets the index of the entry. */
  setIndex(index: number): void {
    this.#index = index;
  }

  /** Settles the future with a value; false if it was settled already. */
  succeed(value: T): boolean {
    if (this.#state !== 'pending') return false;
    this.#state = 'done';
    this.#value = value;
    this.#tell();
    return true;
  }

  /** Settles the future with an error; false if it was settled already. */
  fail(error: Error): boolean {
    if (this.#state !== 'pending') return false;
    this.#state = 'failed';
    this.#error = error;
    this.#tell();
    return true;
  }

  /** Calls `run` when the future is done, at once if it is already. */
  whenSettled(run: () => void): void {
    if (this.isSettled) run();
    else if (this.#afterwards === undefined) this.#afterwards = run;
    else if (this.#others === undefined) this.#others = [run];
    else this.#others.push(run);
  }

  #tell(): void {
    this.#afterwards?.();
    for (const run of this.#others ?? []) run();
  }

  error(): Promise<Error | null> {
    return new Promise((resolve) => this.whenSettled(() => resolve(this.#error)));
  }

  index(): number {
    if (this.#state === 'pending') throw notDone();
    return this.#index;
  }

  /** The value; throws before the future is done. */
  protected valueWhenDone(): T | undefined {
    if (this.#state === 'pending') throw notDone();
    return this.#value;
  }

  // biome-ignore lint/suspicious/noThenProperty: a future is meant to be awaited (api: Future)
  then<A = T, B = never>(
    onDone?: ((value: T) => A | PromiseLike<A>) | null,
    onFailed?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const result = new Promise<T>((resolve) => {
      this.whenSettled(() => {
        if (this.#error !== null) resolve(throwToCaller(this.#error));
        else resolve(this.#value as T);
      });
    });
    return result.then(onDone, onFailed);
  }

  catch<B = never>(onFailed?: ((reason: unknown) => B | PromiseLike<B>) | null): Promise<T | B> {
    return this.then(null, onFailed);
  }

  finally(onSettled?: (() => void) | null): Promise<T> {
    return this.then().finally(onSettled);
  }

  get [Symbol.toStringTag](): string {
    return 'Future';
  }
}

/** The future of work that ends with a promise. */
export function futureOf<T>(work: Promise<T>): Future<T> {
  const future = new SettableFuture<T>();
  work.then(
    (value) => future.succeed(value),
    (error: unknown) => future.fail(asError(error)),
  );
  return future;
}

/**
 * The future of an entry that was proposed. Only a command has a response; barriers and
 * configurations resolve with `undefined`.
 */
export class EntryFuture<Response = unknown>
  extends SettableFuture<Response>
  implements ApplyFuture
{
  #outcome: ApplyOutcome = 'unknown';
  #isTaken = false;

  response(): Response | undefined {
    return this.valueWhenDone();
  }

  outcome(): ApplyOutcome {
    this.valueWhenDone();
    return this.#outcome;
  }

  /** The main lane has accepted the entry: from now on it may be applied. */
  taken(): void {
    this.#isTaken = true;
  }

  /** False while it is in the queue. */
  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** Fails the future because its caller gave up; an accepted entry may still be applied. */
  abandon(error: Error): void {
    if (this.#isTaken) this.lost(error);
    else this.rejected(error);
  }

  /** The FSM has applied the entry and returned `response`. */
  applied(response: Response): void {
    if (this.succeed(response)) this.#outcome = 'applied';
  }

  /** The entry was never appended. */
  rejected(error: Error): void {
    if (this.fail(error)) this.#outcome = 'not-applied';
  }

  /** The entry was appended, and its result is unknown here. */
  lost(error: Error): void {
    if (this.fail(error)) this.#outcome = 'unknown';
  }
}

/** The future of a request that was rejected at once: nothing was proposed. */
export function rejectedFuture<Response>(error: Error): EntryFuture<Response> {
  const future = new EntryFuture<Response>();
  future.rejected(error);
  return future;
}

/** A future of the configuration, which is known at once. */
export class KnownConfiguration
  extends SettableFuture<Configuration>
  implements ConfigurationFuture
{
  readonly #configuration: Configuration;

  constructor(configuration: Configuration, index: number) {
    super();
    this.#configuration = configuration;
    this.setIndex(index);
    this.succeed(configuration);
  }

  configuration(): Configuration {
    return this.#configuration;
  }
}
