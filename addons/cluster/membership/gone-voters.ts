/** Serves `quorate members gone`, by which an operator vouches for the voters that have moved. */

import { type Server, type ServerID, ServerSuffrage } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Roll } from '../../../raft/internal.ts';
import { findMember } from '../../admin/requests/bodies.ts';
import { GONE_TIMEOUT_MS, NAME_GONE } from '../../admin/requests/gone.ts';
import { assertClusterID } from '../../admin/requests/members.ts';
import { createHandler, type Handler } from '../../admin/requests/request.ts';
import type { LocalServer } from '../local-server.ts';
import { identityOf } from '../requests.ts';
import { keepTrying } from './keep-trying.ts';
import { askAll, askingOnce } from './originals.ts';
import { findUnserved, keepOurs } from './own-servers.ts';
import { type RollCall, toFound } from './roll-call.ts';

function requireVoter({ raft }: LocalServer, id: ServerID): Server {
  const member = findMember(raft.status().members, id);
  if (member?.suffrage === ServerSuffrage.Voter) return member;
  throw new RaftError('ERR_NOT_MEMBER', `${id} is not a voter of this cluster`);
}

/** Throws unless the servers that were found are exactly the voters that are not gone. */
function assertComplete({ raft }: LocalServer, roll: Roll): void {
  const { present, missing, hasMajority } = raft.access.moves.judge(roll);
  for (const id of roll.gone) {
    if (!present.has(id)) continue;
    const text = `${id} is running with its data at ${present.get(id)}. Add it to the seeds instead`;
    throw new RaftError('ERR_ID_IN_USE', text);
  }
  if (!hasMajority) {
    const text = 'the voters that run are not a majority, and may lack committed entries';
    throw new RaftError('ERR_NO_QUORUM', `${text}. Missing: ${missing.join(', ')}`);
  }
  const unnamed = missing.filter((id) => !roll.gone.includes(id));
  if (unnamed.length === 0) return;
  throw new RaftError('ERR_NO_QUORUM', `also missing: ${unnamed.join(', ')}. Start or name them`);
}

/** True once this server knows that the addresses in `roll` are committed, and their move closed. */
function hasHealed({ raft }: LocalServer, roll: Roll): boolean {
  const { configurationIndex, commitIndex } = raft.status();
  const { moves } = raft.access;
  const isClosed = configurationIndex <= commitIndex && moves.moveIndex() === 0;
  return isClosed && !moves.judge(roll).isNeeded;
}

/** Handles {@link NAME_GONE}. */
export function goneHandler(local: LocalServer, rollCall: RollCall): Handler {
  const { raft } = local;
  return createHandler(NAME_GONE, async ({ clusterID, ids }, caller) => {
    local.logger.info({ caller: caller.name, ids }, 'admin request: continue without voters');
    assertClusterID({ clusterID: raft.clusterID() }, clusterID);
    const voters = ids.map((id) => requireVoter(local, id));
    const gone = voters.map(({ id }) => id);
    if (rollCall.status() === null) {
      const text = `${local.id} knows a leader, or of no moved voter that waits in join()`;
      throw new RaftError('ERR_SERVER_NOT_READY', text);
    }
    const roll = { found: rollCall.found, gone };
    const addresses = roll.found.flatMap(({ id, address }) => (id === local.id ? [] : address));
    // A voter that the seeds omit may still run at its listed address, and may have a majority.
    const listed = voters.map(({ address }) => address);
    const all = [...addresses, ...listed];
    const asking = askingOnce(local, local.closing);
    const running = await askAll(all, asking);
    const unserved = await findUnserved(local, all, asking);
    const ours = await keepOurs(local, running, asking);
    const found = [identityOf(local), ...ours];
    assertComplete(local, { found: [...found.map(toFound), ...unserved], gone });
    await keepTrying(local, {
      timeout: GONE_TIMEOUT_MS,
      failure: 'no leader has listed the new addresses',
      waiting: 'waiting for a leader',
      finalCodes: [],
      async attempt(ended) {
        if (hasHealed(local, roll)) return;
        const ask = askingOnce(local, ended);
        const isLeaderless = raft.leaderWithID().address === '';
        const hint = isLeaderless && (await rollCall.announce(addresses, ask, ended, gone));
        throw new RaftError('ERR_NO_LEADER', hint || 'the election has not finished');
      },
    });
    return null;
  });
}
