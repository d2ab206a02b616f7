import type { Configuration } from '../../configuration.ts';
import { Tally } from '../quorum.ts';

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
    this.tally = new Tally(latest);
    this.electionTimeoutMs = electionTimeoutMs;
  }
}
