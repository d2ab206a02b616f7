import { RaftError } from '../../../../internal/raft-error.ts';
import type { Random } from '../../../../internal/random.ts';
import type { Future } from '../../../../raft/future.ts';
import type {
  InvariantChecker,
  Question,
} from '../../../../testing/sim/checker/invariant-checker.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';

/** How long the caller of one call waits. */
export interface CallLimit {
  /** Milliseconds of virtual time, 0 for no limit. */
  readonly timeout: number;
  /** Ends the wait early when it is aborted. */
  readonly signal: AbortSignal | undefined;
}

/** How a call is followed to its end. */
export interface Following {
  /** Default: none. */
  readonly limit?: CallLimit;
  /** Says what the answer was, beyond its error. */
  readonly describe?: () => string;
  /** Is told how the call ended. */
  readonly ended?: (error: Error | null) => void;
}

/** A call that has no answer yet. */
interface OpenCall {
  readonly process: SimProcess | null;
  readonly signal: AbortSignal | undefined;
}

/** How often a call has a signal. */
const HAS_SIGNAL = 0.15;
/** Waits for ever. */
export const UNLIMITED: CallLimit = { timeout: 0, signal: undefined };

function describeError(error: Error | null): string {
  if (error === null) return 'ok';
  return error instanceof RaftError ? error.code : error.message;
}

/**
 * The calls that clients make. All callers in one process share a signal until it is aborted, like
 * the calls that a program makes for one request.
 */
export class Calls {
  readonly #checker: InvariantChecker;
  readonly #random: Random;
  readonly #answered: { readonly question: Question; readonly describe: () => string }[] = [];
  readonly #open = new Map<Question, OpenCall>();
  readonly #signals = new WeakMap<SimProcess, AbortController>();
  #count = 0;

  /** @param random draws which calls have a signal */
  constructor(checker: InvariantChecker, random: Random) {
    this.#checker = checker;
    this.#random = random;
  }

  /** How many calls there were. */
  get count(): number {
    return this.#count;
  }

  /** How many calls have no answer yet. */
  get openCount(): number {
    return this.#open.size;
  }

  /** True when nothing is open that was asked of a process that still lives. */
  get areAnswered(): boolean {
    for (const { process } of this.#open.values()) if (process?.isAlive) return false;
    return true;
  }

  /** How many calls of a kind a process has not answered yet. */
  openOf(kind: string, process: SimProcess | null): number {
    const open = [...this.#open].filter(([question]) => question.kind === kind);
    return open.filter(([, call]) => call.process === process).length;
  }

  /** The limit of the next call to a node. */
  limit({ process }: SimNode, timeoutMs: number): CallLimit {
    const hasSignal = process !== null && this.#random.next() < HAS_SIGNAL;
    return { timeout: timeoutMs, signal: hasSignal ? this.#signalOf(process).signal : undefined };
  }

  /** Watches a future to its end. */
  follow<T>(
    node: SimNode,
    kind: string,
    future: Future<T>,
    { limit = UNLIMITED, describe, ended }: Following = {},
  ): void {
    this.#count += 1;
    const question: Question = { number: this.#count, kind, node, timeoutMs: limit.timeout };
    this.#open.set(question, { process: node.process, signal: limit.signal });
    this.#checker.asked(question);
    future.error().then((error) => {
      const answer = (): string => `${describeError(error)} ${describe?.() ?? ''}`;
      this.#open.delete(question);
      this.#answered.push({ question, describe: answer });
      this.#checker.answered(question, answer());
      ended?.(error);
    });
  }

  /** The callers in the process of a node that share its signal give up. */
  hangUp({ process = null }: Partial<SimNode> = {}): void {
    process?.deliver(0, () => {
      const controller = this.#signalOf(process);
      for (const [question, { signal }] of this.#open) {
        if (signal === controller.signal) this.#checker.gaveUp(question);
      }
      this.#signals.delete(process);
      controller.abort(new Error('the client has hung up'));
    });
  }

  /** Reads the result of every future again: it must not have changed. */
  askAgain(): void {
    for (const { question, describe } of this.#answered) {
      this.#checker.answered(question, describe());
    }
  }

  #signalOf(process: SimProcess): AbortController {
    const controller = this.#signals.get(process) ?? new AbortController();
    this.#signals.set(process, controller);
    return controller;
  }
}
