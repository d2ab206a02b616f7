import { errors, type ServerID, ServerSuffrage } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { sleep } from '../../../internal/time/wait.ts';
import { assertNonEmptyString, assertString, objectOf } from '../../../internal/validators.ts';
import type { AdminStatus } from '../admin-status.ts';
import { findMember, readNothing } from './bodies.ts';
import { assertClusterID } from './members.ts';
import {
  type AdminRequest,
  type AdminTarget,
  createHandler,
  type Handler,
  requireNode,
} from './request.ts';

type Stopped = Pick<AdminStatus, 'clusterID' | 'id'>;

/** Asks the leader to confirm that a majority has all committed entries without this server. */
export const CONFIRM_RESET: AdminRequest<Stopped, null> = {
  kind: 43,
  name: 'reset',
  permission: 'admin',
  readParams: objectOf<Stopped>({ clusterID: assertString, id: assertNonEmptyString }),
  readResult: readNothing,
};

const MATCH_TIMEOUT_MS = 2000;
/** How long a follower must be silent to count as stopped, if no request to it has failed yet. */
const SILENCE_MS = 1000;
const POLL_INTERVAL_MS = 20;

/** True if a majority of all voters has the entry at `index`, not counting the copy on `id`. */
function hasMajorityWithout(id: ServerID, leader: AdminStatus, index: number): boolean {
  const followers = leader.followers.filter(({ matchIndex }) => matchIndex >= index);
  const holders = [leader, ...followers].map((one) => one.id).filter((one) => one !== id);
  const voters = leader.members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter);
  return voters.filter((voter) => holders.includes(voter.id)).length > voters.length / 2;
}

/** True if the leader is in contact with `id`, which the caller may be unable to reach. */
function isResponding(id: ServerID, leader: AdminStatus): boolean {
  const follower = leader.followers.find((one) => one.id === id);
  if (follower === undefined) return id === leader.id;
  return follower.failure === null && follower.sinceLastContactMs < SILENCE_MS;
}

/**
 * Handles {@link CONFIRM_RESET} by committing a new barrier. Earlier match indexes prove nothing,
 * because a follower may since have been stopped and reset. Rejects with `ERR_ID_IN_USE` if the
 * server is running, which means that the caller has a copy of its data.
 */
export function confirmResetHandler(target: AdminTarget): Handler {
  return createHandler(CONFIRM_RESET, async ({ clusterID, id: given }, caller) => {
    target.logger.info({ caller: caller.name, id: given }, 'admin request: reset a server');
    const raft = requireNode(target);
    const before = target.status();
    const id = findMember(before.members, given)?.id ?? given;
    const { clock } = target;
    assertClusterID(before, clusterID);
    const index = await raft.access.barrier(null);
    await raft.access.untilSynced(index);
    let hasMajority = false;
    for (
      const deadlineMs = clock.monotonicMs() + MATCH_TIMEOUT_MS;
      clock.monotonicMs() < deadlineMs;
    ) {
      const now = target.status();
      if (now.term !== before.term || now.leader !== now.id) throw new errors.ErrNotLeader();
      // A configuration appended after the barrier might never commit.
      hasMajority = now.configurationIndex < index && hasMajorityWithout(id, now, index);
      if (hasMajority && !isResponding(id, now)) return null;
      await sleep(clock, POLL_INTERVAL_MS);
    }
    if (hasMajority) throw new RaftError('ERR_ID_IN_USE', `${id} is still running`);
    const text = `without ${id}, fewer than a majority of the voters responded`;
    throw new RaftError('ERR_RESET_REJECTED', `${text}, or the membership has just changed`);
  });
}
