import {
  checkLinearizable,
  type KeyValueInput,
  type KeyValueOperation,
  type KeyValueOutput,
  keyValueModel,
} from '../../testing/check/index.ts';

/** A client operation in progress. */
export interface OpenOperation {
  /** Records the result. */
  completed(output: KeyValueOutput): void;
  /** Records that the operation has not taken effect and never will. */
  denied(): void;
}

/** Replaces the whole state with `contents`. */
interface RestoreInput {
  readonly op: 'restore';
  readonly contents: ReadonlyMap<string, string>;
}

/** Returns the effect of a restore on one key. */
function asWrite({ contents }: RestoreInput, key: string): KeyValueInput {
  const value = contents.get(key);
  return value === undefined ? { op: 'delete', key } : { op: 'set', key, value };
}

interface Entry {
  readonly input: KeyValueInput | RestoreInput;
  readonly calledAt: number;
  result: { readonly at: number; readonly output: KeyValueOutput } | null;
  denied: boolean;
}

/** The result of checking a history. */
export interface HistoryCheckResult {
  /** Why the history is not linearizable; `null` when it is. */
  readonly violation: string | null;
  /** False if the checker gave up, so the result is inconclusive. */
  readonly isDecided: boolean;
}

/** The requests and responses of all clients in a run, in chronological order. */
export class ClientHistory {
  readonly #entries: Entry[] = [];
  #logicalTime = 0;

  /** Records an invocation. If it never gets a response, its outcome is unknown. */
  begin(input: KeyValueInput | RestoreInput): OpenOperation {
    this.#logicalTime += 1;
    const entry: Entry = { input, calledAt: this.#logicalTime, result: null, denied: false };
    this.#entries.push(entry);
    return {
      completed: (output) => {
        this.#logicalTime += 1;
        entry.result = { at: this.#logicalTime, output };
      },
      denied: () => {
        entry.denied = true;
      },
    };
  }

  /**
   * The operations that may have taken effect. Reads without a response are omitted. Keys are
   * checked separately, so a restore appears as a write to every key.
   */
  get operations(): readonly KeyValueOperation[] {
    const entries = this.#entries.filter(
      ({ input, result, denied }) => !denied && !(input.op === 'get' && result === null),
    );
    const keys = new Set(entries.flatMap(({ input }) => (input.op === 'restore' ? [] : input.key)));
    return entries.flatMap(({ input, calledAt, result }) => {
      if (input.op !== 'restore') return { input, calledAt, result };
      return Array.from(keys, (key) => ({ input: asWrite(input, key), calledAt, result }));
    });
  }

  /** Checks whether the history is linearizable. */
  check(): HistoryCheckResult {
    const { result, message } = checkLinearizable(this.operations, keyValueModel);
    return { violation: result === 'broken' ? message : null, isDecided: result !== 'undecided' };
  }
}
