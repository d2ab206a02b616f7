import type { RPCHeader } from '../../ports/messages.ts';

/** Why a server gets no entries yet; see `identity/first-contact.ts`. */
export type Hold =
  /** No leader has accepted its data. */
  | { readonly until: 'checked' }
  /** The main loop has yet to record that its data has passed. */
  | { readonly until: 'recorded' }
  /** The entry that records that, or that adds the server, is not committed. */
  | { readonly until: 'committed'; readonly index: number };

/** How far a follower is from being an ordinary member. */
export class JoinProgress {
  /**
   * Set while the server is not a member yet: the leader first checks its identity, then sends the
   * log (`membership/new-server.ts`). Its replies do not count toward a quorum.
   */
  phase: 'verifying' | 'catching-up' | null = null;
  hold: Hold | null = null;
  /**
   * The configuration entry that added this server although it has a newer term, or 0. That term
   * does not depose the leader until the entry is committed.
   */
  ignoreTermUntilIndex = 0;
}

/** An emptied voter's wait until it counts again. */
export interface Readmission {
  /** The entry that the other voters must commit, or null if its next reply chooses a new one. */
  readonly noopIndex: number | null;
}

/** What a leader knows about a follower's mark; see `identity/emptied-voters.ts`. */
export class MarkProgress {
  /** True if the follower has caught up with this leader, and so has dropped its mark. */
  isIntact = false;
  /** Set while the follower is an emptied voter. */
  readmission: Readmission | null = null;
  /** True if the latest reply may come from an emptied voter, and so counts toward no quorum. */
  isDiscounted = false;
  /** The round at the last unmarked reply or, for an emptied voter, at the first marked one. */
  round = 0;
  /** True if the transport drops this follower's mark. Its lists then leave it out. */
  isHidden = false;
  /** The header with the lists that this follower is being sent, and the round when that began. */
  sentLists: { readonly header: RPCHeader; readonly round: number } | null = null;
  /** The round of the latest accepted request that was not a heartbeat. */
  acceptedRound = 0;
}
