/** Tells a member that has moved from a copy of one that still runs. */

import type { LeaderInfo, ServerAddress } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { escapeName, QUORATE } from '../../../internal/text.ts';
import { isError } from '../../../internal/type-guards.ts';
import { asError, mayBeOriginal } from '../../../raft/internal.ts';
import { clusterIDInProbe } from '../../admin/reported-ids.ts';
import { identify, UnsupportedServerError } from '../call-once.ts';
import { dialAddress, type LocalServer } from '../local-server.ts';
import type { Identity } from '../requests.ts';

/** The remedy for a server that cannot join with its data. */
export const RESET_HINT = `To join as a new server, stop it and run "${QUORATE} reset DIR"`;

/** Returns who is at an address, or why that is unknown. Never rejects. */
export type Ask = (address: ServerAddress) => Promise<Identity | Error>;

/** Returns an {@link Ask} that dials each address only once, because a silent one takes seconds. */
export function askingOnce(local: LocalServer, signal: AbortSignal): Ask {
  const answers = new Map<ServerAddress, Promise<Identity | Error>>();
  return (address) => {
    return answers.getOrInsertComputed(address, () =>
      identify(local, address, signal).catch(asError),
    );
  };
}

/** Returns the responses from those of the addresses that give one. */
export async function askAll(addresses: readonly ServerAddress[], ask: Ask): Promise<Identity[]> {
  const answers = await Promise.all(addresses.map(ask));
  return answers.flatMap((answer) => (isError(answer) ? [] : answer));
}

/** The error for a server whose original is running. */
export function copyError(id: string, original: ServerAddress): RaftError {
  const text = `${id} is still running at ${original}, so this server is a copy`;
  return new RaftError('ERR_ID_IN_USE', `${text}. ${RESET_HINT}`);
}

/** @param claimant a server that claims to be a member at a new address */
function isOriginal({ raft }: LocalServer, there: Identity | Error, claimant: Identity): boolean {
  // Another cluster may name its servers alike, and an empty server has nothing to copy.
  const hasSameData = ({ lastIndex }: { readonly lastIndex: number }, clusterID: string | null) =>
    mayBeOriginal(clusterID, claimant.clusterID, raft.clusterID()) &&
    (lastIndex > 0 || claimant.lastIndex === 0);
  if (there instanceof UnsupportedServerError) {
    const { probe } = there;
    return probe?.id === escapeName(claimant.id) && hasSameData(probe, clusterIDInProbe(probe));
  }
  // Both addresses may lead to one process, as an IP address and a name do.
  if (isError(there) || there.address === claimant.address) return false;
  return there.id === claimant.id && hasSameData(there, there.clusterID);
}

/**
 * Returns where `member` still runs if `claimant` is a copy, or null. An original that is frozen or
 * partitioned loses its place, which is safe. A listed address can only veto a move: in a cloned
 * cluster, it leads to the original one.
 */
export async function findOriginal(
  local: LocalServer,
  member: LeaderInfo,
  claimant: Identity,
  ask: Ask,
): Promise<ServerAddress | null> {
  // A server may be unable to dial itself, or may not be listed at its address yet.
  if (member.id === local.id && claimant.address !== local.address) return local.address;
  const addresses = [member.address, dialAddress(local, member)];
  const answers = await Promise.all(addresses.map(ask));
  local.closing.throwIfAborted();
  return addresses[answers.findIndex((there) => isOriginal(local, there, claimant))] ?? null;
}
