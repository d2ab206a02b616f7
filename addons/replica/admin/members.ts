import { RaftError } from '../../../internal/raft-error.ts';
import { isError } from '../../../internal/type-guards.ts';
import { asError, hasCode, wrapError } from '../../../raft/internal.ts';
import {
  changeHandler,
  ENQUEUE_TIMEOUT_MS,
  type MemberChange,
} from '../../admin/requests/members.ts';
import type { AdminTarget, Handler } from '../../admin/requests/request.ts';
import type { MembershipChanges } from '../membership/membership-changes.ts';
import type { Phases } from '../membership/phases.ts';
import type { PeerRequests } from '../peers/peer-requests.ts';

const JOIN_TIMEOUT_MS = 60_000;

interface ChangeOptions {
  readonly phases: Pick<Phases, 'isReady'>;
  readonly requests: Pick<PeerRequests, 'identify'>;
  readonly membership: Pick<MembershipChanges, 'join' | 'dismiss'>;
}

/** Invites a replica to request admission. It may still join after this call has failed. */
async function inviteReplica(
  { phases, requests, membership }: ChangeOptions,
  { id, address }: MemberChange,
): Promise<void> {
  const found = await requests.identify(address).catch(asError);
  if (isError(found) || found.id !== id) {
    const got = isError(found) ? `no response (${found.message})` : found.id;
    const text = `expected the replica ${id} at ${address}, got ${got}. Start it there with the join option`;
    throw new RaftError('ERR_SERVER_NOT_READY', text);
  }
  // Before this replica is ready, `join()` would make it join the other replica's cluster.
  if (!phases.isReady) throw new RaftError('ERR_NOT_STARTED', 'the leader is not ready');
  try {
    await membership.join(address, JOIN_TIMEOUT_MS);
  } catch (error) {
    if (hasCode(error, 'ERR_INVALID_CONFIG')) throw error;
    throw wrapError('ERR_ABORTED', `${id} was invited and may still join`, error);
  }
}

/** Returns a handler that changes the membership in the same way as `join()` and `leave()`. */
export function replicaChangeHandler(options: ChangeOptions, target: AdminTarget): Handler {
  return changeHandler(target, async (change, raft) => {
    if (change.action === 'add') return await inviteReplica(options, change);
    if (change.action !== 'remove') {
      const text = `expected add or remove, got ${change.action}: set the replica's voter option instead`;
      throw new RaftError('ERR_INVALID_ARGUMENT', text);
    }
    const index = change.configurationIndex;
    await raft.removeServer(change.id, index, ENQUEUE_TIMEOUT_MS);
    await options.membership.dismiss(change, index, ENQUEUE_TIMEOUT_MS).catch((error: unknown) => {
      throw wrapError('ERR_ABORTED', `${change.id} was told to stop`, error);
    });
  });
}
