import type { LeaderInfo, Raft, ServerAddress, ServerID } from '../../index.ts';
import type { AdminTarget } from '../admin/requests/request.ts';

/** This server. */
export interface LocalServer extends Pick<AdminTarget, 'clock' | 'logger' | 'dialer'> {
  readonly raft: Raft;
  readonly id: ServerID;
  /** The address that it advertises. */
  readonly address: ServerAddress;
  /** The admin token; empty for none. */
  readonly token: string;
  /** Aborted when the node begins to shut down. */
  readonly closing: AbortSignal;
  /** How many `init` calls are checking the other servers, or writing the first entry. */
  initializing: number;
}

/** Returns the address to dial for a server, which the transport's address provider may override. */
export function dialAddress({ raft }: LocalServer, { id, address }: LeaderInfo): ServerAddress {
  const { trans } = raft.access.dependencies;
  return trans.decodePeer(trans.encodePeer(id, address));
}

/**
 * True if this server's latest configuration lists it. A server that is not listed may be hearing
 * from the leader of its address's previous owner, and may even have installed that one's snapshot.
 */
export function isMember({ raft, id }: LocalServer): boolean {
  return raft.status().members.some((member) => member.id === id);
}
