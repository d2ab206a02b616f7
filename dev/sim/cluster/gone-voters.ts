import type { ServerID } from '../../../raft/configuration.ts';

/**
 * Knows which voters an operator has named as gone. The command excuses them from one election and
 * from its leader's move. A voter that returns is needed again like any other.
 */
export class GoneVoters {
  /** The voters of each command that may still take effect. */
  readonly #commands = new Set<readonly ServerID[]>();
  readonly #byTerm = new Map<number, readonly ServerID[]>();

  /** Records a command, and returns the function that ends its effect. */
  name(ids: readonly ServerID[]): () => void {
    this.#commands.add(ids);
    return () => void this.#commands.delete(ids);
  }

  /** Records that a term has a leader. */
  elected(term: number): void {
    this.#byTerm.set(term, [...this.#commands].flat());
  }

  /** Records that the leader of a term has committed a configuration. */
  reconfigured(term: number): void {
    this.#byTerm.delete(term);
  }

  /** Returns the voters that the leader of a term may do without. */
  excusedIn(term: number): readonly ServerID[] {
    return this.#byTerm.get(term) ?? [];
  }
}
