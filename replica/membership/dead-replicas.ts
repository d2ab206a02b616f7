import type { Clock } from '../../internal/time/clock.ts';
import { type ServerID, ServerSuffrage, serverOf } from '../../raft/configuration.ts';
import type { Observation } from '../../raft/observation.ts';
import type { Raft } from '../../raft/raft.ts';

/** When members that do not answer are removed. */
export interface RemovalPolicy {
  /** Milliseconds of silence. */
  readonly after: number;
  /** A voter is not removed if fewer would remain. */
  readonly minVoters: number;
}

/** A restart takes less than a minute, and so removes nobody. */
export const DEFAULT_REMOVAL: RemovalPolicy = { after: 60_000, minVoters: 3 };

/** Questions in a row that a voter must miss: gossip may be blocked while the leader reaches it. */
const MISSED_ROUNDS = 3;

/** For how long a voter has been silent. */
export interface Silence {
  /** Without a sign of life, by gossip or to this replica. Followers count this, too. */
  readonly ms: number;
  /** Questions of this leader without an answer. */
  readonly missed: number;
}

/** The silence of a voter after one more round. `answered` is null if this replica did not ask. */
export function nextSilence(
  { ms, missed }: Silence = { ms: 0, missed: 0 },
  round: { elapsedMs: number; isAlive: boolean; answered: boolean | null },
): Silence {
  return {
    ms: round.isAlive || round.answered === true ? 0 : ms + round.elapsedMs,
    missed: round.answered === false ? missed + 1 : 0,
  };
}

/**
 * The voter to remove now, if any. So in a cluster of three, a dead voter stays until its
 * replacement has joined.
 *
 * @param silences of all voters
 */
export function deadVoter(
  silences: ReadonlyMap<ServerID, Silence>,
  { after, minVoters }: RemovalPolicy,
): ServerID | undefined {
  if (silences.size <= minVoters) return undefined;
  return [...silences].find(([, { ms, missed }]) => ms >= after && missed >= MISSED_ROUNDS)?.[0];
}

/**
 * While this replica leads, removes nonvoters that have not answered for `afterMs`. Most are web
 * pages that were closed for good. A nonvoter that starts again joins again by itself.
 *
 * @param keeps true for a server that is never removed
 */
export function removeSilentNonvoters(
  raft: Raft,
  clock: Clock,
  afterMs: number,
  keeps: (id: ServerID) => boolean,
): void {
  const removing = new Set<ServerID>();
  const observe = ({ data }: Observation): undefined => {
    if (data.kind !== 'FailedHeartbeatObservation' || removing.has(data.peerID)) return;
    const { peerID: id, lastContact } = data;
    if (clock.wallTime().getTime() - lastContact.getTime() < afterMs || keeps(id)) return;
    const members = raft.getConfiguration();
    const server = serverOf(members.configuration(), id);
    if (server?.suffrage !== ServerSuffrage.Nonvoter) return;
    removing.add(id);
    void raft
      .removeServer(id, members.index())
      .error()
      .then(() => removing.delete(id));
  };
  raft.registerObserver({ observe });
}
