/** The leader's side of a join. The node's own membership changes check the joiner's data. */

import { type IndexFuture, type Server, ServerSuffrage } from '../../index.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { cliCommand } from '../../internal/shell-command.ts';
import { escapeName, QUORATE } from '../../internal/text.ts';
import { resolvesWithin } from '../../internal/time/wait.ts';
import { checkNewID, hasCode } from '../../raft/internal.ts';
import { createHandler, type Handler } from '../admin/requests/request.ts';
import { identify, UnsupportedServerError } from './call-once.ts';
import { dialAddress, type LocalServer } from './local-server.ts';
import {
  assertAddressee,
  IDENTIFY,
  type Identity,
  IS_JOINED,
  JOIN,
  type JoinRequest,
  LEADER_TIMEOUT_MS,
} from './requests.ts';

const RESET_HINT = `To join as a new server, stop it and run "${QUORATE} reset DIR"`;

function notReady(text: string): RaftError {
  return new RaftError('ERR_SERVER_NOT_READY', text);
}

/** A deposed leader must not confirm or change anything from its outdated configuration. */
async function confirmedStatus(local: LocalServer, request: JoinRequest) {
  assertAddressee(local, request);
  await local.raft.readIndex(LEADER_TIMEOUT_MS);
  return local.raft.status();
}

/** True if the node's configuration is committed, and needs no change for this joiner. */
export function listsJoiner(
  { raft }: LocalServer,
  { joiner, nonvoter }: Pick<JoinRequest, 'joiner' | 'nonvoter'>,
): boolean {
  const { members, configurationIndex, commitIndex } = raft.status();
  const member = members.find(({ id }) => id === joiner.id);
  if (member?.address !== joiner.address || configurationIndex > commitIndex) return false;
  return nonvoter || member.suffrage === ServerSuffrage.Voter;
}

/** Confirms with a quorum that the joiner is a member. */
export async function isJoined(local: LocalServer, request: JoinRequest): Promise<boolean> {
  const { emptiedVoters } = await confirmedStatus(local, request);
  if (!listsJoiner(local, request)) return false;
  const { id } = request.joiner;
  // Returning false would make the joiner ask for a change, which needs the admin permission.
  if (local.raft.access.awaitsCheck(id)) {
    throw notReady(`the leader has not accepted the data of ${id}; its log says why`);
  }
  if (emptiedVoters.includes(id)) throw notReady(`${id} has lost its data, and is catching up`);
  return true;
}

/**
 * Throws if another cluster's server would displace a member. The node would reject it too, but
 * only after the member is gone. A new server need not be empty: it may have received a snapshot
 * that was meant for its predecessor.
 */
function assertOursOrEmpty({ raft }: LocalServer, { id, clusterID, lastIndex }: Identity): void {
  if (clusterID === raft.clusterID() || (clusterID === '' && lastIndex === 0)) return;
  const problem = clusterID === '' ? 'has data of unknown origin' : 'belongs to another cluster';
  throw notReady(`${id} ${problem}`);
}

/** Throws unless the joiner can be `member` at a new address. It may be a copy instead. */
async function assertMoved(local: LocalServer, member: Server, joiner: Identity): Promise<void> {
  const { id, address } = member;
  if (member.suffrage === ServerSuffrage.Voter && joiner.lastIndex === 0) {
    const text =
      `${id} is a voter at ${address}, but this server is empty. Check its data directory. If ` +
      `the voter's data is lost, run "${cliCommand('members remove', local.address, id)}"`;
    throw new RaftError('ERR_ID_IN_USE', text);
  }
  const copyError = (original: string): RaftError => {
    const text = `${id} is still running at ${original}, so this server is a copy`;
    return new RaftError('ERR_ID_IN_USE', `${text}. ${RESET_HINT}`);
  };
  // The leader may be unable to dial itself, or may not be listed at its address yet.
  if (id === local.id && joiner.address !== local.address) throw copyError(local.address);
  for (const old of new Set([address, dialAddress(local, member)])) {
    const there = await identify(local, old, local.closing).catch((error: unknown) => {
      local.closing.throwIfAborted();
      // A server that accepts the connection and stays silent may be the member, frozen.
      if (hasCode(error, 'ERR_TRANSPORT_TIMEOUT')) throw error;
      return { id: error instanceof UnsupportedServerError ? error.serverID : '', address: old };
    });
    // A probe escapes the ID. Both addresses may lead to one process, as an IP address and a name do.
    const isSameID = escapeName(there.id) === escapeName(id);
    if (isSameID && there.address !== joiner.address) throw copyError(old);
  }
}

/** Throws unless the joiner may remove the member that is listed at its address. */
function assertMayReplace(local: LocalServer, occupant: Server, isNew: boolean, replace: boolean) {
  const listed = `${occupant.id} is listed at ${occupant.address}`;
  // If members trade addresses, all still have their data.
  if (!isNew || occupant.id === local.id) {
    throw new RaftError('ERR_ADDRESS_IN_USE', `${listed}, and must move or be removed first`);
  }
  if (replace) return;
  const text =
    `${listed}. If this server should be that member, check its data directory. If that ` +
    `member's data is lost, run "${cliCommand('members remove', local.address, occupant.id)}"`;
  throw new RaftError('ERR_ADDRESS_IN_USE', text);
}

/** Throws if a member is a Go server. It would take the next server at `address` for the last. */
async function assertNoGoServer(local: LocalServer, members: readonly Server[], address: string) {
  const others = members.filter((member) => member.id !== local.id && member.address !== address);
  const ask = (member: Server) => identify(local, dialAddress(local, member), local.closing);
  const answers = await Promise.allSettled(others.map(ask));
  local.closing.throwIfAborted();
  for (const answer of answers) {
    const error: unknown = answer.status === 'rejected' && answer.reason;
    if (!(error instanceof UnsupportedServerError && error.mayBeGo)) continue;
    const text = `${address} cannot be reused, because ${error.message}. Choose a new address`;
    throw new RaftError('ERR_ADDRESS_IN_USE', text);
  }
}

/** Makes the changes that the joiner needs. Each fails if another change came between. */
export async function admit(local: LocalServer, request: JoinRequest): Promise<null> {
  const { raft, logger, clock } = local;
  const { id, address } = request.joiner;
  const { members, configurationIndex } = await confirmedStatus(local, request);
  let index = configurationIndex;
  const change = async (future: IndexFuture<void>): Promise<void> => {
    await future;
    index = future.index();
  };
  const member = members.find((server) => server.id === id);
  const occupant = members.find((server) => server.address === address);
  const isVoter = member?.suffrage === ServerSuffrage.Voter;

  // The request may be a late one from a server that has since been replaced, so ask who is there
  // now. Ask after reading the configuration: if it changes meanwhile, `index` fails our changes.
  const joiner = await identify(local, address, local.closing);
  if (joiner.id !== id) throw notReady(`the server at ${address} is ${joiner.id}, not ${id}`);
  if (member === undefined && joiner.lastIndex > 0 && raft.access.wasRemoved(id)) {
    throw new RaftError('ERR_REMOVED', `${id} was removed from this cluster. ${RESET_HINT}`);
  }
  if (member === undefined) checkNewID(id); // before another member is removed for its sake
  if (member?.address !== address) {
    if (member !== undefined || occupant !== undefined) assertOursOrEmpty(local, joiner);
    if (member !== undefined) await assertMoved(local, member, joiner);
    if (occupant !== undefined) {
      assertMayReplace(local, occupant, member === undefined, request.replace);
      await assertNoGoServer(local, members, address);
      await change(raft.removeServer(occupant.id, index, LEADER_TIMEOUT_MS));
      logger.warn({ removed: occupant.id, joiner: id }, 'removed a member that was replaced');
    }
    // The joiner may be a copy of a member that is only cut off. Moving the vote in one step would
    // give each of them a majority. A leader that has moved has already won an election from there.
    if (isVoter && id !== local.id) await change(raft.demoteVoter(id, index, LEADER_TIMEOUT_MS));
    // Any later leader can resume a member's catch-up. Repeating this step would cancel a promotion.
    await change(raft.addNonvoter(id, address, index, LEADER_TIMEOUT_MS));
  } else if (isVoter) return null;
  if (request.nonvoter) return null;
  // The catch-up continues after this request, and the joiner's next one shares it.
  const promotion = raft.addVoter(id, address, index, LEADER_TIMEOUT_MS);
  if (await resolvesWithin(clock, LEADER_TIMEOUT_MS, promotion)) return null;
  throw notReady(`${id} is a non-voter, and is catching up`);
}

/** Handles {@link IDENTIFY}, {@link IS_JOINED} and {@link JOIN}. */
export function membershipHandlers(local: LocalServer): Handler[] {
  const { raft, id, address } = local;
  return [
    createHandler(IDENTIFY, () => {
      const leader = raft.leaderWithID();
      return {
        id,
        address,
        clusterID: raft.clusterID(),
        term: raft.currentTerm(),
        lastIndex: raft.lastIndex(),
        isInitializing: local.initializing > 0,
        leader: leader.address === '' ? null : leader,
      };
    }),
    createHandler(IS_JOINED, (request) => isJoined(local, request)),
    createHandler(JOIN, (request) => admit(local, request)),
  ];
}
