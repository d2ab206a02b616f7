/** The rules by which a leader admits commands, as a pure function. */

/** The disk space of one server. */
export interface ServerRoom {
  /**
   * The bytes of commands that it can take. A full server takes only commands that free space, and
   * has a negative room if waiting would not help those either.
   */
  readonly room: number;
  readonly isFull: boolean;
}

/** A voter that responds to the leader. One that reports nothing, as Go does, has unlimited room. */
export interface FollowerRoom extends ServerRoom {
  readonly id: string;
  /** Bytes of the leader's entries that the report does not include. */
  readonly behindBytes: number;
  /** True if the leader has compacted entries that it lacks. */
  readonly needsSnapshot?: boolean;
}

/** What a leader may do with its queued commands. */
export interface Admission {
  /** Commands are appended while this is positive, and otherwise wait. */
  readonly bytes: number;
  /** The full servers because of which commands fail, except those that free space. */
  readonly blockers: readonly string[];
  /** True if commands that free space fail too. */
  readonly refusesAll: boolean;
  /** The server to which a full leader should transfer its leadership. */
  readonly successor: string | null;
}

/** A leader and the other voters. */
export interface QuorumFacts {
  readonly leader: ServerRoom & { readonly id: string };
  readonly followers: readonly FollowerRoom[];
  /** The size of a majority of the voters. */
  readonly quorum: number;
  /** False if a transfer has just failed, or is not supported. */
  readonly mayTransfer: boolean;
}

const creditOf = ({ room, behindBytes }: FollowerRoom): number => room - behindBytes;

/** The credit that `count` of the followers have. Too few of them are no matter of space. */
function creditOfBest(followers: readonly FollowerRoom[], count: number): number {
  const credits = followers.map(creditOf).sort((a, b) => Number(a < b) - Number(a > b));
  return credits[count - 1] ?? Number.POSITIVE_INFINITY;
}

/** The leader appends commands while it and a majority have room. */
export function planAdmission({ leader, followers, quorum, mayTransfer }: QuorumFacts): Admission {
  const full = followers.filter(({ isFull }) => isFull);
  // A follower that fits no snapshot may never get room, or learn that it is full. Waiting for it
  // would hold back the deletions that the full servers can take.
  const isAnyFull = leader.isFull || full.length > 0;
  const isStranded = (one: FollowerRoom) => isAnyFull && one.needsSnapshot && creditOf(one) <= 0;
  const open = followers.filter((one) => !one.isFull && !isStranded(one));
  const accepting = { blockers: [], refusesAll: false, successor: null };
  if (!leader.isFull && (full.length === 0 || open.length >= quorum - 1)) {
    return { ...accepting, bytes: Math.min(leader.room, creditOfBest(open, quorum - 1)) };
  }
  if (leader.isFull && mayTransfer && open.length >= quorum) {
    // Until a majority has room, each of these servers is about to get some, or to become full.
    const ready = open.filter(({ room }) => room > 0);
    ready.sort(
      (a, b) => a.behindBytes - b.behindBytes || Number(a.room < b.room) - Number(a.room > b.room),
    );
    const successor = ready.length >= quorum ? (ready[0]?.id ?? null) : null;
    return { ...accepting, bytes: 0, successor };
  }
  const usable = followers.filter(({ room, isFull }) => !isFull || room >= 0);
  return {
    bytes: Math.min(leader.room, creditOfBest(usable, quorum - 1)),
    blockers: [...(leader.isFull ? [leader] : []), ...full].map(({ id }) => id),
    refusesAll: (leader.isFull && leader.room < 0) || usable.length < quorum - 1,
    successor: null,
  };
}
