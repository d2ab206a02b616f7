import { type Entry, type Name, quorumSize, type Role, type Server } from './frame.ts';
import { TIMEOUT_MS } from './play-profile.ts';
import type { ClusterEvent } from './recording.ts';

/** An event without a timestamp. */
export type EventDescription = Omit<ClusterEvent, 'atMs'>;

/** Context that cannot be derived by comparing two server states. */
export interface ChangeContext {
  readonly nowMs: number;
  /** The sender of a snapshot that the server has not yet acknowledged, or `null`. */
  readonly snapshotFrom: Name | null;
  /** Whether the server has received a message with a higher term. */
  readonly hasSeenHigherTerm: boolean;
  /** Returns whether an entry is committed. */
  readonly isCommitted: (entry: Entry) => boolean;
}

function event(server: Name | null, text: string, why = '', isDetail = false): EventDescription {
  return { server, text, why, isDetail };
}

function formatQuorum(voters: readonly Name[]): string {
  return `${quorumSize(voters)} of ${voters.length}`;
}

/** Formats a duration in milliseconds, or in seconds if it is 1 s or more. */
function formatDuration(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

/** Formats a simulated time as seconds with three decimals. */
export function formatTime(atMs: number): string {
  return `${(atMs / 1000).toFixed(3)} s`;
}

/** Formats a list: `n1, n2 and n3`. */
export function formatList(names: readonly Name[]): string {
  const [last = '', ...others] = [...names].reverse();
  return others.length === 0 ? last : `${others.reverse().join(', ')} and ${last}`;
}

function describeLastContact({ heardAtMs }: Server, nowMs: number): string {
  if (heardAtMs === null) return 'It has received no heartbeat since it started.';
  return `It has received no heartbeat for ${formatDuration(nowMs - heardAtMs)}.`;
}

/** Returns the uncommitted letters that were truncated from the log. */
function droppedLetters(
  before: Server,
  after: Server,
  isCommitted: ChangeContext['isCommitted'],
): readonly string[] {
  if (before.entries === after.entries) return [];
  const isKept = (entry: Entry): boolean =>
    after.entries.some(({ index, term }) => index === entry.index && term === entry.term);
  return before.entries
    .filter((entry) => entry.kind === 'letter' && !isKept(entry) && !isCommitted(entry))
    .map(({ text }) => text);
}

function describeRoleChange(
  before: Server,
  after: Server,
  { nowMs, hasSeenHigherTerm }: ChangeContext,
): EventDescription | null {
  const { id, term } = after;
  const change: `${Role} to ${Role}` = `${before.role} to ${after.role}`;
  switch (change) {
    case 'follower to candidate':
      return event(id, `${id} times out and starts a pre-vote.`, describeLastContact(after, nowMs));
    case 'candidate to leader':
    case 'follower to leader':
      return event(id, `${id} is the leader of term ${term}.`, reasonToLead(after));
    case 'leader to follower':
    case 'leader to candidate':
      return event(id, `${id} steps down.`, reasonToStepDown(after, hasSeenHigherTerm));
    case 'candidate to follower':
      return event(id, `${id} reverts to follower.`, reasonToFollow(before, after), true);
    default:
      return null;
  }
}

function reasonToLead({ voters }: Server): string {
  if (voters.length === 1) return 'As the only voter, it elects itself.';
  return `${formatQuorum(voters)} servers voted for it. That is a majority, so nobody else can win this term.`;
}

function reasonToStepDown({ id, voters }: Server, hasSeenHigherTerm: boolean): string {
  if (!voters.includes(id)) return 'It is no longer a voter.';
  if (hasSeenHigherTerm) return 'It received a message with a higher term.';
  return `For ${formatDuration(TIMEOUT_MS)} it has not heard from a quorum (${formatQuorum(voters)}).`;
}

function reasonToFollow(before: Server, { leader, term }: Server): string {
  if (leader !== null) return `${leader} is the leader of term ${term}.`;
  return term > before.term ? `Term ${term} has begun.` : 'Another candidate is requesting votes.';
}

/** Returns the events that describe a server's state change. */
export function describeChange(
  before: Server,
  after: Server,
  context: ChangeContext,
): EventDescription[] {
  const found: EventDescription[] = [];
  const { id, snapshotIndex } = after;
  if (after.status === 'running' && before.status === 'running') {
    const role = describeRoleChange(before, after, context);
    if (role !== null) found.push(role);
  }
  const dropped = droppedLetters(before, after, context.isCommitted);
  if (dropped.length > 0 && after.status === 'running' && before.status === 'running') {
    const letters = formatList(dropped);
    const why = `Uncommitted entries that conflict with the leader’s log are overwritten.`;
    found.push(event(id, `${id} truncates ${letters} from its log.`, why));
  }
  if (snapshotIndex > before.snapshotIndex) {
    const { snapshotFrom: from } = context;
    found.push(
      from === null
        ? event(
            id,
            `${id} takes a snapshot and compacts its log.`,
            'Compaction bounds the size of the log.',
            true,
          )
        : event(id, `${id} installs the snapshot from ${from}.`, 'Replication resumes after it.'),
    );
  }
  return found;
}

/** Describes a commit. `isDetail` is true for periodic writes. */
export function describeCommit(
  entry: Entry,
  voters: readonly Name[],
  isDetail: boolean,
): EventDescription | null {
  if (entry.kind === 'noop') return null;
  if (entry.kind === 'configuration') {
    const members = voters.length === 1 ? 'The only member is' : 'The members are';
    const text = `${members} now ${formatList(voters)}.`;
    const why = 'The configuration entry is committed.';
    return event(null, text, why, entry.index === 1);
  }
  const why =
    voters.length === 1
      ? 'The only voter has it on disk.'
      : `${formatQuorum(voters)} servers have it on disk, so every later leader will have it, too.`;
  return event(null, `${entry.text} is committed.`, why, isDetail);
}

/** Describes the start of an election. `isRetry` means that the previous term had no winner. */
export function describeElection({ id }: Server, term: number, isRetry: boolean): EventDescription {
  const text = `${id} requests votes in term ${term}.`;
  const why = isRetry
    ? `Nobody won term ${term - 1}: no candidate had a majority.`
    : 'A majority granted its pre-vote.';
  return event(id, text, why);
}

/** Describes a RequestVote response. */
export function describeVote(
  voter: Server,
  candidate: Name,
  term: number,
  isGranted: boolean,
): EventDescription {
  const { id, votedFor, leader } = voter;
  if (isGranted) return event(id, `${id} votes for ${candidate} in term ${term}.`, '', true);
  let why = 'Its log is more up to date than the candidate’s.';
  if (voter.term > term) why = `It is already in term ${voter.term}.`;
  else if (voter.term === term && votedFor !== null && votedFor !== candidate) {
    why = `It already voted for ${votedFor} in this term.`;
  } else if (leader !== null) why = `It recently heard from the leader, ${leader}.`;
  return event(id, `${id} denies its vote to ${candidate}.`, why, true);
}

/** Describes an InstallSnapshot request. */
export function describeSnapshotSent(from: Name, to: Name): EventDescription {
  const why = `${from} has compacted the entries that ${to} needs next.`;
  return event(from, `${from} sends a snapshot to ${to}.`, why);
}
