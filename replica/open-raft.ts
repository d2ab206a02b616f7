import { RaftError } from '../internal/raft-error.ts';
import { bootstrapCluster, hasExistingState } from '../raft/bootstrap.ts';
import {
  Configuration,
  type ServerAddress,
  type ServerID,
  serverOf,
} from '../raft/configuration.ts';
import { IDENTITY, readRecord, writeRecord } from '../raft/ports/stable.ts';
import { supportsClose, type Transport } from '../raft/ports/transport.ts';
import type { Raft } from '../raft/raft.ts';
import { refuseRestore } from './backup/restore.ts';
import type { ReplicatedFSM } from './commands/replicated-fsm.ts';
import type { NodeEvents } from './events/node-events.ts';
import type { RunnerParts } from './runner-parts.ts';

/**
 * Gives an empty replica the ID of the cluster that it joins, before its node starts. Otherwise a
 * server from before a recovery could come first, get its vote, and lead a second cluster.
 */
export async function bindIfEmpty(
  { id, logs, stable, snapshots }: RunnerParts,
  clusterID: string,
): Promise<void> {
  if (await hasExistingState(logs, stable, snapshots)) return;
  if ((await readRecord(stable, IDENTITY)).clusterID === clusterID) return;
  await writeRecord(stable, IDENTITY, { clusterID, serverID: clusterID === '' ? '' : id });
}

/**
 * Opens the transport and starts the Raft node of a replica. Closes the transport if that fails.
 *
 * @param founders the members of a new cluster; `null` if the cluster exists
 */
export async function openRaft(
  parts: RunnerParts,
  fsm: ReplicatedFSM,
  founders: ReadonlyMap<ServerID, ServerAddress> | null,
  events: NodeEvents,
): Promise<Raft> {
  const { config, logs, stable, snapshots, openTransport, newRaft } = parts;
  let raft: Raft | null = null;
  const { handler } = events.newSnapshotRequests((rpc) => {
    const sending = transport.consumer().send(rpc);
    sending.catch(() => {}); // the node has stopped
  });
  const provider = { serverAddr: (id: ServerID) => addressOf(id, parts, raft) };
  const transport: Transport = openTransport(provider, handler);
  try {
    if (founders !== null) {
      const members = new Configuration(Array.from(founders, ([id, address]) => ({ id, address })));
      await bootstrapCluster(config, logs, stable, snapshots, transport, members);
    }
    raft = await newRaft(config, fsm, logs, stable, snapshots, transport);
    raft.restore = refuseRestore;
    return raft;
  } catch (error) {
    if (supportsClose(transport)) await transport.close();
    throw error;
  }
}

interface KnownAddresses extends Pick<RunnerParts, 'peers'> {
  readonly discovery: Pick<NonNullable<RunnerParts['discovery']>, 'others' | 'isAlive'> | null;
}

/**
 * Where a member is. Gossip knows it even if all members have moved at once. But of a member that
 * it does not hear, gossip only remembers an address, and that member may have told the leader a
 * newer one. An old address does no harm, as Raft checks who answers.
 */
export function addressOf(
  id: ServerID,
  { peers, discovery }: KnownAddresses,
  raft: Raft | null,
): ServerAddress {
  const found = peers.get(id) ?? (discovery?.isAlive(id) ? discovery.others().get(id) : undefined);
  if (found !== undefined) return found;
  const configuration = raft?.getConfiguration().configuration();
  const server = configuration && serverOf(configuration, id);
  if (server !== undefined) return server.address;
  throw new RaftError('ERR_NOT_MEMBER', `${id} is no member of this cluster`);
}
