import type { ApplyOutcome } from '../../../raft/future.ts';

/**
 * Checks the calls of all clients against the one order in which commands were applied. Every
 * command is unique, and its response is its position in that order.
 */
export class CallHistory {
  readonly counts = new Map<string, number>();
  readonly #violated: (rule: string, message: string) => void;
  readonly #order: string[] = [];
  readonly #positions = new Map<string, number>();
  readonly #denied = new Set<string>();
  /** The highest position that a finished call has seen. */
  #seen = 0;

  constructor(violated: (rule: string, message: string) => void) {
    this.#violated = violated;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** Records that some server's FSM has applied a command. */
  applied(command: string, position: number): void {
    this.#order[position] ??= command;
    if (this.#order[position] !== command) {
      this.#violated('one-order', `${this.#order[position]} and ${command} are both ${position}`);
    }
    if ((this.#positions.get(command) ?? position) !== position) {
      this.#violated('at-most-once', `${command} was applied twice`);
    }
    this.#positions.set(command, position);
    this.#checkDenied(command);
  }

  /** Records that a restore has succeeded, after which every call must see its position. */
  restored(position: number): void {
    this.#seen = Math.max(this.#seen, position);
  }

  /** Begins a write. Call the result when it has ended. */
  write(command: string): (outcome: ApplyOutcome, response: unknown) => void {
    const seenBefore = this.#seen;
    return (outcome, response) => {
      this.count(`writes ${outcome}`);
      if (outcome === 'not-applied') this.#denied.add(command);
      this.#checkDenied(command);
      if (outcome !== 'applied') return;
      const position = this.#positions.get(command);
      if (position === undefined || position !== response) {
        this.#violated('own-response', `${command} is ${position}, but returned ${response}`);
      } else this.#saw(command, position, seenBefore + 1);
    };
  }

  /** Begins a read. Call the result with the position that it found. */
  read(reader: string): (length: number) => void {
    const seenBefore = this.#seen;
    return (length) => {
      this.count('reads');
      this.#saw(`a read on ${reader}`, length, seenBefore);
    };
  }

  #saw(call: string, position: number, least: number): void {
    if (position < least) {
      this.#violated('linearizable', `expected ${call} at ${least} or later, got ${position}`);
    }
    this.#seen = Math.max(this.#seen, position);
  }

  #checkDenied(command: string): void {
    if (!this.#denied.has(command) || !this.#positions.has(command)) return;
    this.#violated('accurate-outcomes', `${command} was applied, but reported as not applied`);
  }
}
