import { type Configuration, type ServerID, votersOf } from '../configuration.ts';

/** Any two majorities have a voter in common (§5.2). All rules count with this function. */
export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** How many voters of a configuration are a quorum. Go: `quorumSize`. */
export function quorumSize(configuration: Configuration): number {
  return majorityOf(votersOf(configuration).length);
}

/**
 * The highest number that a quorum has reached, such as an index of the log; 0 without voters.
 *
 * @param reached one number for each voter
 */
export function reachedByQuorum(reached: readonly number[]): number {
  const majority = majorityOf(reached.length);
  let highest = 0;
  for (const one of reached) {
    if (one > highest && reached.filter((other) => other >= one).length >= majority) highest = one;
  }
  return highest;
}

/** Counts the answers of one round of an election. Each server is asked once and counted once. */
export class Tally {
  readonly needed: number;
  granted = 0;
  refused = 0;
  readonly #heard = new Set<ServerID>();

  constructor(configuration: Configuration) {
    this.needed = quorumSize(configuration);
  }

  /** Counts an answer; false when this server was counted before. */
  count(from: ServerID, granted: boolean): boolean {
    if (this.#heard.has(from)) return false;
    this.#heard.add(from);
    if (granted) this.granted += 1;
    else this.refused += 1;
    return true;
  }

  get won(): boolean {
    return this.granted >= this.needed;
  }

  /** Enough servers refused that the round cannot be won. */
  get lost(): boolean {
    return this.refused >= this.needed;
  }
}
