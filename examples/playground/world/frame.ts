/** The name of a server: `n1` to `n7`. */
export type Name = string;

/** A server's process state. An absent server has not been added yet, or was removed. */
export type ProcessState = 'running' | 'paused' | 'stopped' | 'absent';

/** A server's Raft role. */
export type Role = 'follower' | 'candidate' | 'leader';

/** One entry of a log. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  /** A client command, a leader's no-op, or a configuration entry. */
  readonly kind: 'letter' | 'noop' | 'configuration';
  /** The letter written; empty for other kinds. */
  readonly text: string;
}

/** A server's state at one point in time. */
export interface Server {
  readonly id: Name;
  readonly status: ProcessState;
  readonly role: Role;
  readonly term: number;
  /** The candidate it voted for in the current term, or `null`. */
  readonly votedFor: Name | null;
  /** The current leader, or `null` if unknown. */
  readonly leader: Name | null;
  /** Time of the last leader contact, in simulated milliseconds, or `null` if none. */
  readonly heardAtMs: number | null;
  /** Its log, oldest entry first. */
  readonly entries: readonly Entry[];
  /** The last index of its newest snapshot; 0 for none. */
  readonly snapshotIndex: number;
  /** The highest index it knows to be committed. */
  readonly commitIndex: number;
  /** The last letter applied to its state machine, or `null`. */
  readonly value: string | null;
  /** The voters in its latest configuration. */
  readonly voters: readonly Name[];
}

/** The display category of a message. */
export type MessageKind =
  | 'heartbeat'
  | 'entries'
  | 'received'
  | 'mismatch'
  | 'ask-pre-vote'
  | 'ask-vote'
  | 'yes'
  | 'no'
  | 'snapshot'
  | 'take-over';

/** A request or response, with the library's type and field names. */
export interface RPC {
  /** Its class, such as `AppendEntriesRequest`. */
  readonly name: string;
  /** Formatted field values, keyed by field name. */
  readonly fields: Readonly<Record<string, string>>;
}

/** An in-flight message. */
export interface Message {
  readonly number: number;
  readonly from: Name;
  readonly to: Name;
  readonly kind: MessageKind;
  readonly term: number;
  /** The letters that it carries. */
  readonly text: string;
  /** `null` for snapshot data and for messages parsed from a trace. */
  readonly rpc: RPC | null;
  readonly sentMs: number;
  /** When it arrives, or would if the link were not cut. */
  readonly arrivesMs: number;
  /** When it is dropped; `Infinity` if it is delivered. */
  lostMs: number;
}

/** A link between two servers, smaller name first, such as `n1-n3`. */
export type Link = string;

/** The link between two servers. */
export function linkOf(a: Name, b: Name): Link {
  return a < b ? `${a}-${b}` : `${b}-${a}`;
}

/** The visible state of the cluster at one point in time. */
export interface Frame {
  readonly atMs: number;
  readonly servers: readonly Server[];
  readonly messages: readonly Message[];
  readonly cuts: ReadonlySet<Link>;
}

/** Returns the quorum size. */
export function quorumSize(voters: readonly Name[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** Returns the running leader with the highest term, or `null`. */
export function leaderOf({ servers }: Frame): Server | null {
  let leader: Server | null = null;
  for (const server of servers) {
    if (server.role !== 'leader' || server.status !== 'running') continue;
    if (leader === null || server.term > leader.term) leader = server;
  }
  return leader;
}

/** Returns the voters according to the newest leader, or else the latest configuration. */
export function votersOf(frame: Frame): readonly Name[] {
  const leader = leaderOf(frame);
  if (leader !== null && leader.voters.length > 0) return leader.voters;
  const newest = (server: Server): number =>
    server.entries.findLast(({ kind }) => kind === 'configuration')?.index ?? server.snapshotIndex;
  let found: Server | null = null;
  for (const server of frame.servers) {
    if (server.status === 'absent' || server.voters.length === 0) continue;
    if (found === null || newest(server) > newest(found)) found = server;
  }
  return found?.voters ?? [];
}

/** A partition: running servers that are connected to each other. */
export interface Partition {
  readonly servers: readonly Server[];
  /** Number of voters in the partition. */
  readonly votes: number;
  /** The quorum size. */
  readonly needed: number;
  /** Number of voters in the cluster. */
  readonly totalVoters: number;
  /** Whether the partition can elect a leader and commit entries. */
  readonly isMajority: boolean;
}

/** Returns the partitions, largest first. Only running servers are included. */
export function partitionsOf(frame: Frame): readonly Partition[] {
  const voters = votersOf(frame);
  const needed = quorumSize(voters);
  const left = new Set(frame.servers.filter(({ status }) => status === 'running'));
  const groups: Partition[] = [];
  for (const first of left) {
    const servers = [first];
    left.delete(first);
    for (const server of servers) {
      for (const other of left) {
        if (frame.cuts.has(linkOf(server.id, other.id))) continue;
        servers.push(other);
        left.delete(other);
      }
    }
    const votes = servers.filter(({ id }) => voters.includes(id)).length;
    servers.sort((a, b) => (a.id < b.id ? -1 : 1));
    groups.push({
      servers,
      votes,
      needed,
      totalVoters: voters.length,
      isMajority: votes >= needed,
    });
  }
  return groups.sort((a, b) => b.servers.length - a.servers.length);
}
