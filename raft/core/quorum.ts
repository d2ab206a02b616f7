import { type Configuration, type ServerID, votersOf } from '../configuration.ts';

/** Returns the majority size used by all quorum checks. Any two majorities overlap (§5.2). */
export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Returns the number of voters that form a quorum. Go: `quorumSize`. */
export function quorumSize(configuration: Configuration): number {
  return majorityOf(votersOf(configuration).length);
}

/**
 * Returns the highest value, such as a log index, that a quorum has reached; 0 without voters.
 *
 * @param reached the value that each voter has reached
 */
export function reachedByQuorum(reached: readonly number[]): number {
  const majority = majorityOf(reached.length);
  let highest = 0;
  for (const one of reached) {
    if (one > highest && reached.filter((other) => other >= one).length >= majority) highest = one;
  }
  return highest;
}

/** Counts the votes in one election attempt, at most once per server. */
export class Tally {
  readonly needed: number;
  granted = 0;
  refused = 0;
  readonly #counted = new Set<ServerID>();

  constructor(configuration: Configuration) {
    this.needed = quorumSize(configuration);
  }

  /** Records a vote. Returns false if this server was already counted. */
  count(from: ServerID, granted: boolean): boolean {
    if (this.#counted.has(from)) return false;
    this.#counted.add(from);
    if (granted) this.granted += 1;
    else this.refused += 1;
    return true;
  }

  get won(): boolean {
    return this.granted >= this.needed;
  }

  /** True once a majority has rejected the candidate. */
  get lost(): boolean {
    return this.refused >= this.needed;
  }
}
