/** Records the first rule that is broken. */
export type Violated = (rule: string, message: string) => void;

/** What each cluster of one service has acknowledged, and which of them the operator has ended. */
export class Ledger {
  readonly #violated: Violated;
  /** The commands that a cluster must have, by its ID. */
  readonly #commands = new Map<string, string[]>();
  /** The operator has said that their writes may be lost, and that they may run beside another. */
  readonly #givenUp = new Set<string>();
  /** A recovery has taken their place, and the operator has confirmed nothing that is false. */
  readonly #succeeded = new Set<string>();
  #live: string | null = null;

  constructor(violated: Violated) {
    this.#violated = violated;
  }

  /** The one cluster that has taken writes and was not ended; `null` if there is none. */
  get live(): string | null {
    return this.#live;
  }

  commandsOf(clusterID: string): readonly string[] {
    return [...(this.#commands.get(clusterID) ?? [])];
  }

  isGivenUp(clusterID: string): boolean {
    return this.#givenUp.has(clusterID);
  }

  giveUp(clusterID: string): void {
    this.#givenUp.add(clusterID);
    if (this.#live === clusterID) this.#live = null;
  }

  /** Another cluster may take writes from now on, but this one may not. */
  succeed(clusterID: string): void {
    this.#succeeded.add(clusterID);
    if (this.#live === clusterID) this.#live = null;
  }

  /** A cluster must have these commands from now on. */
  add(clusterID: string, commands: readonly string[]): void {
    this.#commands.set(clusterID, [...this.commandsOf(clusterID), ...commands]);
  }

  /** A replica of this cluster has acknowledged a command. */
  acknowledge(clusterID: string, command: string): void {
    this.add(clusterID, [command]);
    if (this.#givenUp.has(clusterID)) return;
    this.#live ??= clusterID;
    if (this.#succeeded.has(clusterID)) {
      this.#violated('one-cluster-takes-writes', `${clusterID} takes a write after its recovery`);
    } else if (this.#live !== clusterID) {
      const text = `${clusterID} takes a write, but nobody has given up ${this.#live}`;
      this.#violated('one-cluster-takes-writes', text);
    }
  }
}
