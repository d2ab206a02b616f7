import { type Configuration, type ServerID, votersOf } from '../../configuration.ts';
import { reachedByQuorum } from '../quorum.ts';

/**
 * The commit rule (§5.3, §5.4.2): an entry is committed once a majority of voters have it on disk,
 * and only through an entry of the leader's own term. There is one object per leadership. Go:
 * `commitment`.
 */
export class Commitment {
  /** The highest index each voter is known to hold. */
  readonly #matchIndexes = new Map<ServerID, number>();
  /**
   * The first index of this leadership: earlier entries are not committed by counting (figure 8).
   */
  readonly startIndex: number;
  #commitIndex = 0;

  constructor(configuration: Configuration, startIndex: number) {
    this.startIndex = startIndex;
    for (const { id } of votersOf(configuration)) this.#matchIndexes.set(id, 0);
  }

  /** The highest index known to be committed; 0 until this leadership committed something. */
  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** A voter has all entries up to `index`. True when the commit index advanced. */
  match(server: ServerID, index: number): boolean {
    const known = this.#matchIndexes.get(server);
    if (known === undefined || index <= known) return false;
    this.#matchIndexes.set(server, index);
    return index > this.#commitIndex && this.#recalculate();
  }

  /** A voter has lost its entries. Entries committed with its help stay committed. */
  forget(server: ServerID): void {
    if (this.#matchIndexes.has(server)) this.#matchIndexes.set(server, 0);
  }

  /**
   * The voters changed: remaining ones keep their index, new ones start at 0. True when the commit
   * index advanced.
   */
  setConfiguration(configuration: Configuration): boolean {
    const before = new Map(this.#matchIndexes);
    this.#matchIndexes.clear();
    for (const { id } of votersOf(configuration)) {
      this.#matchIndexes.set(id, before.get(id) ?? 0);
    }
    return this.#recalculate();
  }

  /** The highest index a voter is known to have; undefined for a server without a vote. */
  matchIndexOf(server: ServerID): number | undefined {
    return this.#matchIndexes.get(server);
  }

  #recalculate(): boolean {
    const majority = reachedByQuorum([...this.#matchIndexes.values()]);
    if (majority <= this.#commitIndex || majority < this.startIndex) return false;
    this.#commitIndex = majority;
    return true;
  }
}
