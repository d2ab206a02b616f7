import { type Configuration, type ServerID, votersOf } from '../../configuration.ts';
import { type Moves, NO_MOVES, reachedByQuorum } from './quorum.ts';

/**
 * Tracks the commit index for one leadership (§5.3, §5.4.2). An entry of the leader's own term is
 * committed once a majority of voters have it on disk, which also commits all earlier entries. Go:
 * `commitment`.
 */
export class Commitment {
  /** The highest index each voter is known to hold. */
  readonly #matchIndexes = new Map<ServerID, number>();
  /**
   * The first index of the leader's term. Earlier entries are never committed by counting replicas
   * (figure 8).
   */
  readonly startIndex: number;
  #commitIndex = 0;
  #moves: Moves;
  /** The entries up to `index` need only the copy on `server`; see {@link commitAlone}. */
  #soleVoter: { readonly server: ServerID; readonly index: number } | null = null;

  constructor(configuration: Configuration, startIndex: number, moves = NO_MOVES) {
    this.#moves = moves;
    this.startIndex = startIndex;
    for (const { id } of votersOf(configuration)) this.#matchIndexes.set(id, 0);
  }

  /** The highest index known to be committed, or 0 until this leader has committed an entry. */
  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** How this leadership counts its voters, for reads and the lease too. */
  get moves(): Moves {
    return this.#moves;
  }

  /** Changes how the voters count. Returns true if the commit index advanced. */
  setMoves(moves: Moves): boolean {
    this.#moves = moves;
    return this.#recalculate();
  }

  /** Records a voter's match index. Returns true if the commit index advanced. */
  match(server: ServerID, index: number): boolean {
    const known = this.#matchIndexes.get(server);
    if (known === undefined || index <= known) return false;
    this.#matchIndexes.set(server, index);
    return index > this.#commitIndex && this.#recalculate();
  }

  /** Resets the match index of a voter that lost data or moved. The commit index does not decrease. */
  resetMatchIndex(server: ServerID): void {
    if (this.#matchIndexes.has(server)) this.#matchIndexes.set(server, 0);
  }

  /**
   * Updates the voter set: remaining voters keep their match index and new ones start at 0. Returns
   * true if the commit index advanced.
   */
  setConfiguration(configuration: Configuration, moves = NO_MOVES): boolean {
    const before = new Map(this.#matchIndexes);
    this.#matchIndexes.clear();
    for (const { id } of votersOf(configuration)) {
      this.#matchIndexes.set(id, before.get(id) ?? 0);
    }
    return this.setMoves(moves);
  }

  /**
   * Lets `server` commit the configuration entry at `index` with its own copy. It must be the only
   * voter before that entry, and remain a voter after it. With one or two voters, every quorum then
   * contains `server`, so no leader can be elected without the entry. Later entries need a quorum
   * of the new configuration as usual (invariant 39: only a sole voter commits a change alone).
   *
   * This would also be safe for a checked `addVoter`. That call still waits for the new voter, so
   * that its success shows that the enlarged cluster can commit.
   */
  commitAlone(server: ServerID, index: number): void {
    this.#soleVoter = { server, index };
  }

  /** The index of the latest entry passed to {@link commitAlone}, or 0. */
  get soleVoterIndex(): number {
    return this.#soleVoter?.index ?? 0;
  }

  /** Returns a voter's match index, or undefined for a non-voter. */
  matchIndexOf(server: ServerID): number | undefined {
    return this.#matchIndexes.get(server);
  }

  #recalculate(): boolean {
    const majority = Math.max(
      reachedByQuorum(this.#matchIndexes, this.#moves),
      this.#reachedBySoleVoter(),
    );
    if (majority <= this.#commitIndex || majority < this.startIndex) return false;
    this.#commitIndex = majority;
    return true;
  }

  #reachedBySoleVoter(): number {
    if (this.#soleVoter === null) return 0;
    const { server, index } = this.#soleVoter;
    return Math.min(index, this.#matchIndexes.get(server) ?? 0);
  }
}
