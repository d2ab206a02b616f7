import { type Configuration, type ServerID, votersOf } from '../../configuration.ts';

/** Returns the majority size used by all quorum checks. Any two majorities overlap (§5.2). */
export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Returns the number of voters that form a quorum. Go: `quorumSize`. */
export function quorumSize(configuration: Configuration): number {
  return majorityOf(votersOf(configuration).length);
}

/** The voters that do not count as usual; see `identity/moves.ts`. */
export interface Moves {
  /** Each may be a copy of a server that runs elsewhere. */
  readonly moving: ReadonlySet<ServerID>;
  /** An operator has confirmed that these run nowhere, and that the others are not copies. */
  readonly gone: ReadonlySet<ServerID>;
}

/** The usual case, in which a quorum is any majority. */
export const NO_MOVES: Moves = { moving: new Set(), gone: new Set() };

function reachedByMajority(reached: readonly number[]): number {
  const majority = majorityOf(reached.length);
  let highest = 0;
  for (const one of reached) {
    if (one > highest && reached.filter((other) => other >= one).length >= majority) highest = one;
  }
  return highest;
}

/**
 * Returns the highest value, such as a log index, that a quorum has reached; 0 without voters. A
 * quorum is a majority of voters that are not moving, or else every voter that is not gone.
 *
 * @param reached the value that each voter has reached
 */
export function reachedByQuorum(reached: ReadonlyMap<ServerID, number>, moves: Moves): number {
  if (moves === NO_MOVES) return reachedByMajority([...reached.values()]);
  const voters = [...reached];
  const without = (ids: ReadonlySet<ServerID>) =>
    reachedByMajority(voters.map(([id, value]) => (ids.has(id) ? 0 : value)));
  const byAll = Math.min(...voters.flatMap(([id, value]) => (moves.gone.has(id) ? [] : value)));
  return Math.max(without(moves.moving), Math.min(byAll, without(moves.gone)));
}

/** True if the voters for which `agrees` holds are a quorum. */
export function isQuorum(
  configuration: Configuration,
  moves: Moves,
  agrees: (id: ServerID) => boolean,
): boolean {
  const votes = new Map(votersOf(configuration).map(({ id }) => [id, agrees(id) ? 1 : 0]));
  return reachedByQuorum(votes, moves) > 0;
}

/** Counts the votes in one election attempt, at most once per server. */
export class Tally {
  readonly needed: number;
  granted = 0;
  refused = 0;
  readonly #counted = new Map<ServerID, boolean>();
  readonly #configuration: Configuration;
  readonly #moves: Moves;

  constructor(configuration: Configuration, moves = NO_MOVES) {
    this.needed = quorumSize(configuration);
    this.#configuration = configuration;
    this.#moves = moves;
  }

  /** Records a vote. Returns false if this server was already counted. */
  count(from: ServerID, granted: boolean): boolean {
    if (this.#counted.has(from)) return false;
    this.#counted.set(from, granted);
    if (granted) this.granted += 1;
    else this.refused += 1;
    return true;
  }

  get won(): boolean {
    return isQuorum(this.#configuration, this.#moves, (id) => this.#counted.get(id) === true);
  }

  /** True once a majority has rejected the candidate. */
  get lost(): boolean {
    return this.refused >= this.needed;
  }
}
