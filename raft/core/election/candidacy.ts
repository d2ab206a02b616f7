import { type Configuration, quorumSize, type ServerID } from '../../configuration.ts';

/** Counts the answers of one round. Each server is asked once and counted once. */
export class Tally {
  readonly needed: number;
  granted = 0;
  refused = 0;
  readonly #heard = new Set<ServerID>();

  constructor(needed: number) {
    this.needed = needed;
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

/** One attempt to become leader. Replies that carry another object belong to another attempt. */
export class Candidacy {
  phase: 'asking-pre-votes' | 'asking-votes' = 'asking-pre-votes';
  /** The answers in this phase. */
  tally: Tally;
  /**
   * The election timeout its timer was based on, in milliseconds; the config may have changed
   * since.
   */
  electionTimeoutMs: number;
  /**
   * Replies after this time are ignored: this server was suspended, and another may lead by now.
   */
  untilMs = Number.POSITIVE_INFINITY;

  /** @param latest the latest configuration, which says how many votes are needed */
  constructor(latest: Configuration, electionTimeoutMs: number) {
    this.tally = new Tally(quorumSize(latest));
    this.electionTimeoutMs = electionTimeoutMs;
  }
}
