/** The name of a server: `n1` to `n7`. */
export type Name = string;

/** What a server's process does. An absent server is no part of the cluster yet, or no more. */
export type Life = 'running' | 'paused' | 'stopped' | 'absent';

/** What a server is in the eyes of Raft. */
export type Role = 'follower' | 'candidate' | 'leader';

/** One entry of a log. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  /** A letter that a client wrote, a new leader's first entry, or a change of the members. */
  readonly kind: 'letter' | 'term' | 'members';
  /** The letter; empty for all else. */
  readonly text: string;
}

/** One server at one moment. */
export interface Server {
  readonly id: Name;
  readonly life: Life;
  readonly role: Role;
  readonly term: number;
  /** For whom it voted in its term; `null` for nobody. */
  readonly votedFor: Name | null;
  /** The leader that it follows; `null` while it knows none. */
  readonly leader: Name | null;
  /** When it last heard a leader, in milliseconds of the run; `null` for never. */
  readonly heardAtMs: number | null;
  /** Its log, oldest entry first. */
  readonly entries: readonly Entry[];
  /** The last index of its newest snapshot; 0 for none. */
  readonly snapshotIndex: number;
  /** Up to here it knows that entries are decided. */
  readonly commitIndex: number;
  /** The last letter that its state machine was given; `null` for none. */
  readonly value: string | null;
  /** The servers with a vote, by its newest configuration. */
  readonly voters: readonly Name[];
}

/** What a message says. */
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

/** A request or a reply as the library names it. */
export interface RPC {
  /** Its class, such as `AppendEntriesRequest`. */
  readonly name: string;
  /** Its numbers, flags and entries as text, by the names of its fields. */
  readonly fields: Readonly<Record<string, string>>;
}

/** A message on its way. */
export interface Message {
  readonly number: number;
  readonly from: Name;
  readonly to: Name;
  readonly kind: MessageKind;
  readonly term: number;
  /** The letters that it carries. */
  readonly text: string;
  /** `null` for the bytes of a snapshot, and for a message that was read from a trace. */
  readonly rpc: RPC | null;
  readonly sentMs: number;
  /** When it arrives, or would if the link were not cut. */
  readonly arrivesMs: number;
  /** From then on it is lost; infinite for a message that arrives. */
  lostMs: number;
}

/** A link between two servers, smaller name first, such as `n1-n3`. */
export type Link = string;

/** The link between two servers. */
export function linkOf(a: Name, b: Name): Link {
  return a < b ? `${a}-${b}` : `${b}-${a}`;
}

/** Everything that is to be seen at one moment. */
export interface Picture {
  readonly atMs: number;
  readonly servers: readonly Server[];
  readonly messages: readonly Message[];
  readonly cuts: ReadonlySet<Link>;
}

/** How many of some voters are a majority. */
export function majorityOf(voters: readonly Name[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** The leader of the newest term, `null` when no running server leads. */
export function leaderOf({ servers }: Picture): Server | null {
  let leader: Server | null = null;
  for (const server of servers) {
    if (server.role !== 'leader' || server.life !== 'running') continue;
    if (leader === null || server.term > leader.term) leader = server;
  }
  return leader;
}

/** The voters of the cluster, by the server that knows the newest configuration. */
export function votersOf({ servers }: Picture): readonly Name[] {
  const newest = (server: Server): number =>
    server.entries.findLast(({ kind }) => kind === 'members')?.index ?? server.snapshotIndex;
  let found: Server | null = null;
  for (const server of servers) {
    if (server.life === 'absent' || server.voters.length === 0) continue;
    if (server.role === 'leader' && server.life === 'running') return server.voters;
    if (found === null || newest(server) > newest(found)) found = server;
  }
  return found?.voters ?? [];
}

/** Servers that run and reach each other. */
export interface Group {
  readonly servers: readonly Server[];
  /** How many of them have a vote. */
  readonly votes: number;
  /** How many votes a decision needs. */
  readonly needed: number;
  /** How many votes there are in the cluster. */
  readonly all: number;
  /** True when they are enough to elect a leader and to keep what clients write. */
  readonly isMajority: boolean;
}

/** Who reaches whom, the largest group first. Servers that do not run are in no group. */
export function groupsOf(picture: Picture): readonly Group[] {
  const voters = votersOf(picture);
  const needed = majorityOf(voters);
  const left = new Set(picture.servers.filter(({ life }) => life === 'running'));
  const groups: Group[] = [];
  for (const first of left) {
    const servers = [first];
    left.delete(first);
    for (const server of servers) {
      for (const other of left) {
        if (picture.cuts.has(linkOf(server.id, other.id))) continue;
        servers.push(other);
        left.delete(other);
      }
    }
    const votes = servers.filter(({ id }) => voters.includes(id)).length;
    servers.sort((a, b) => (a.id < b.id ? -1 : 1));
    groups.push({ servers, votes, needed, all: voters.length, isMajority: votes >= needed });
  }
  return groups.sort((a, b) => b.servers.length - a.servers.length);
}
