import { RaftError } from '../../../../internal/raft-error.ts';
import type { Random } from '../../../../internal/random.ts';
import { runMicrotask } from '../../../../internal/time/microtask.ts';
import { type Future, SettableFuture } from '../../../../raft/future.ts';
import type {
  ClientCall,
  InvariantChecker,
} from '../../../../testing/sim/checker/invariant-checker.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';

/** The timeout and abort signal of one call. */
export interface CallLimit {
  /** Milliseconds of virtual time, 0 for no limit. */
  readonly timeout: number;
  /** Ends the wait early when it is aborted. */
  readonly signal: AbortSignal | undefined;
}

/** Options for tracking a call. */
export interface TrackOptions {
  /** Default: none. */
  readonly limit?: CallLimit;
  /** Describes the result, in addition to its error. */
  readonly describe?: () => string;
  /** Called when the call settles. */
  readonly ended?: (error: Error | null) => void;
}

/** A pending call. */
interface OpenCall {
  readonly process: SimProcess | null;
  readonly signal: AbortSignal | undefined;
}

/** Probability that a call has an abort signal. */
const SIGNAL_PROBABILITY = 0.15;
/** No timeout and no signal. */
export const UNLIMITED: CallLimit = { timeout: 0, signal: undefined };

function describeError(error: Error | null): string {
  if (error === null) return 'ok';
  return error instanceof RaftError ? error.code : error.message;
}

/**
 * Tracks client calls. Callers in one process share a signal until it is aborted, like the calls an
 * application makes to serve one request.
 */
export class Calls {
  readonly #checker: InvariantChecker;
  readonly #random: Random;
  readonly #settled: { readonly question: ClientCall; readonly describe: () => string }[] = [];
  readonly #open = new Map<ClientCall, OpenCall>();
  /** Calls whose result has not reached their caller yet. */
  readonly #undelivered = new Map<ClientCall, SimProcess | null>();
  readonly #signals = new WeakMap<SimProcess, AbortController>();
  #count = 0;

  /** @param random decides which calls get a signal */
  constructor(checker: InvariantChecker, random: Random) {
    this.#checker = checker;
    this.#random = random;
  }

  /** The total number of calls. */
  get count(): number {
    return this.#count;
  }

  /** The number of pending calls. */
  get openCount(): number {
    return this.#open.size;
  }

  /** True if no running process has a pending call. */
  get areSettled(): boolean {
    for (const { process } of this.#open.values()) if (process?.isAlive) return false;
    for (const process of this.#undelivered.values()) if (process?.isAlive) return false;
    return true;
  }

  /** Counts a process's pending calls of one kind. */
  countPending(kind: string, process: SimProcess | null): number {
    const open = [...this.#open].filter(([question]) => question.kind === kind);
    return open.filter(([, call]) => call.process === process).length;
  }

  /** Returns the timeout and signal for the next call to a node. */
  limit({ process }: SimNode, timeoutMs: number): CallLimit {
    const hasSignal = process !== null && this.#random.next() < SIGNAL_PROBABILITY;
    return { timeout: timeoutMs, signal: hasSignal ? this.#signalOf(process).signal : undefined };
  }

  /** Tracks a future until it settles. */
  track<T>(
    node: SimNode,
    kind: string,
    future: Future<T>,
    { limit = UNLIMITED, describe, ended }: TrackOptions = {},
  ): void {
    this.#count += 1;
    const question: ClientCall = { number: this.#count, kind, node, timeoutMs: limit.timeout };
    this.#open.set(question, { process: node.process, signal: limit.signal });
    this.#checker.asked(question);
    const complete = (error: Error | null): void => {
      const describeResult = (): string => `${describeError(error)} ${describe?.() ?? ''}`;
      this.#open.delete(question);
      this.#settled.push({ question, describe: describeResult });
      this.#checker.completed(question, describeResult());
      ended?.(error);
    };
    if (!(future instanceof SettableFuture)) return void future.error().then(complete);
    // The invariants judge the step in which a call settles. Its caller hears of a failure later.
    future.whenSettled(() => runMicrotask(() => complete(future.failure)));
    this.#undelivered.set(question, node.process);
    void future.error().then(() => this.#undelivered.delete(question));
  }

  /** Aborts the signal shared by the callers in a node's process. */
  abortCalls({ process = null }: Partial<SimNode> = {}): void {
    process?.deliver(0, () => {
      const controller = this.#signalOf(process);
      for (const [question, { signal }] of this.#open) {
        if (signal === controller.signal) this.#checker.gaveUp(question);
      }
      this.#signals.delete(process);
      controller.abort(new Error('the client has hung up'));
    });
  }

  /** Checks that no settled future has changed its result. */
  recheckResults(): void {
    for (const { question, describe } of this.#settled) {
      this.#checker.completed(question, describe());
    }
  }

  #signalOf(process: SimProcess): AbortController {
    return this.#signals.getOrInsertComputed(process, () => new AbortController());
  }
}
