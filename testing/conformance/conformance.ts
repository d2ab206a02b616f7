import { assert } from '../../internal/assert.ts';
import { checkMethods } from '../../internal/checks.ts';
import type { MaybePromise } from '../../raft/ports/log.ts';

/** One check of an interface's contract. `run` rejects when the contract is violated. */
export interface ConformanceCase {
  /** The requirement. */
  readonly name: string;
  /**
   * True if a part that fails this case can lose or change committed data: do not run a cluster on
   * it. False if the failure costs speed, availability, or a guard against a mistake of the user.
   */
  readonly neededForSafety: boolean;
  /** Runs the check; rejects with an `Error` that says what was expected and what happened. */
  run(): Promise<void>;
}

/** Opens and closes the stores under test. Each case uses a store of its own. */
export interface StoreFactory<S> {
  /** A new, empty store. */
  open(): MaybePromise<S>;
  /**
   * Opens the same store after its process has ended, if the data survive that. It was not closed
   * before.
   */
  reopen?(store: S): MaybePromise<S>;
  /** Closes a store and may delete its data. */
  close(store: S): MaybePromise<void>;
}

/** Checks of one contract, by what must hold. */
export type Checks<Subject> = Readonly<Record<string, (subject: Subject) => Promise<void>>>;

/**
 * A case for each check. It gets a store of its own, which is closed however the case ends.
 *
 * @param beyondSafety the names of the checks that safety does not need
 */
export function storeCases<S>(
  factory: StoreFactory<S>,
  checks: Checks<S>,
  beyondSafety: readonly string[] = [],
): ConformanceCase[] {
  checkMethods('factory', factory, ['open', 'close']);
  return Object.entries(checks).map(([name, check]) => ({
    name,
    neededForSafety: !beyondSafety.includes(name),
    async run() {
      const store = await factory.open();
      try {
        await check(store);
      } finally {
        await factory.close(store);
      }
    },
  }));
}

/** What a call throws or rejects with; fails when it does neither. */
export async function failureOf(what: string, call: () => unknown): Promise<unknown> {
  let answer: unknown;
  try {
    answer = await call();
  } catch (thrown) {
    return thrown;
  }
  assert(false, `${what}: expected to fail, answered ${String(answer)}`);
}

/** Fails unless the two are the same value. */
export function assertSame(what: string, actual: unknown, expected: unknown): void {
  const text = `${what}: expected ${String(expected)}, got ${String(actual)}`;
  assert(Object.is(actual, expected), text);
}
