import type {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  RequestVoteRequest,
  RPCRequest,
} from '../../../raft/ports/messages.ts';
import { RaftState } from '../../../raft/state.ts';
import type { Facts } from '../../../testing/sim/checker/facts.ts';
import type { Watcher } from '../../../testing/sim/checker/invariant-checker.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import { hasMajority } from '../../../testing/sim/checker/plain-rules.ts';

/** What a cluster did although nothing made it necessary. It breaks no rule, but costs time. */
export interface NeedlessWork {
  /** Servers that began an election while a majority heard the leader. */
  readonly elections: number;
  /** Leaders that stepped down while a majority heard them, and no other server campaigned. */
  readonly stepDowns: number;
  /** Requests for a vote or pre-vote that a server had answered in the same campaign. */
  readonly repeatedVotes: number;
  /** Snapshots of which the follower had acknowledged the last entry to the same leader. */
  readonly resentSnapshots: number;
  /** Entries that were sent again after the follower had acknowledged them to the same leader. */
  readonly resentEntries: number;
  /** All entries that were sent. */
  readonly sentEntries: number;
}

/** Hunts shorter than this, in virtual time, are no measure. */
const MIN_LOADED_MS = 200_000;

/**
 * Some of it follows from faults: a reply is lost, or a server without pre-votes was cut off. These
 * bounds leave room for chance in a short hunt. Long hunts show 7 elections, 5 leaders that step
 * down, 1 snapshot and almost no requests for votes.
 */
const MAX_PER_MINUTE = { elections: 14, stepDowns: 11, repeatedVotes: 1, resentSnapshots: 3 };
const MAX_RESENT_PERCENT = 4;

/** What was needless in `loadedMs` of virtual time, and whether it is more than it used to be. */
export function judgeNeedlessWork(
  runs: readonly NeedlessWork[],
  loadedMs: number,
): { readonly text: string; readonly isTooMuch: boolean } {
  const sum = (what: keyof NeedlessWork): number => runs.reduce((all, work) => all + work[what], 0);
  const perMinute = (what: keyof typeof MAX_PER_MINUTE): number => sum(what) / (loadedMs / 60_000);
  const kinds = ['elections', 'stepDowns', 'repeatedVotes', 'resentSnapshots'] as const;
  const resentPercent = (100 * sum('resentEntries')) / Math.max(sum('sentEntries'), 1);
  const isTooMuch =
    kinds.some((kind) => perMinute(kind) > MAX_PER_MINUTE[kind]) ||
    resentPercent > MAX_RESENT_PERCENT;
  const [elections, stepDowns, votes, snapshots] = kinds.map((kind) => perMinute(kind).toFixed(1));
  const text =
    `needless: ${elections} elections, ${stepDowns} leaders that stepped down, ` +
    `${votes} repeated requests for votes and ${snapshots} repeated snapshots a virtual minute, ` +
    `${resentPercent.toFixed(1)}% of the entries sent again`;
  return { text, isTooMuch: isTooMuch && loadedMs >= MIN_LOADED_MS };
}

type VoteRequest = RequestVoteRequest | RequestPreVoteRequest;

/** A request for a vote that was sent to a server, for the first time in a campaign. */
interface AskedVote {
  readonly sentMs: number;
  /** The server has answered; the answer may be lost. */
  isAnswered: boolean;
}

function isForVote(request: RPCRequest): request is VoteRequest {
  return request.kind === 'RequestVoteRequest' || request.kind === 'RequestPreVoteRequest';
}

function keyOf({ kind, term }: VoteRequest, to: NodeView): string {
  return `${kind} ${term} ${to.id}`;
}

/** Counts what the servers of one run do for nothing. */
export class NeedlessWorkCounter {
  readonly #facts: Facts;
  readonly #work = {
    elections: 0,
    stepDowns: 0,
    repeatedVotes: 0,
    resentSnapshots: 0,
    resentEntries: 0,
    sentEntries: 0,
  };
  /** The term that each leader leads. */
  readonly #leading = new Map<NodeView, number>();
  /** What each candidate has asked for. */
  readonly #votes = new Map<NodeView, Map<string, AskedVote>>();
  #givenUp = 0;
  /** The newest term in which a server campaigned. */
  #newestTerm = 0;

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  /** What it has counted so far. */
  get work(): NeedlessWork {
    return { ...this.#work };
  }

  /** How many leaders stepped down although no other server campaigned: nobody answered them. */
  get givenUp(): number {
    return this.#givenUp;
  }

  /** Sees what happens. */
  readonly watcher: Watcher = {
    started: (node) => void this.#leading.delete(node),
    requestSent: (node, request, to) => {
      // A transfer ends a leadership and begins an election, because a user wants it.
      if (request.kind === 'TimeoutNowRequest') this.#leading.delete(node);
      if (request.kind === 'RequestVoteRequest') this.#campaigned(node, request);
      if (to === undefined) return;
      if (isForVote(request)) this.#askedForVote(node, request, to);
      if (request.kind === 'AppendEntriesRequest') this.#sent(request, to);
      if (request.kind === 'InstallSnapshotRequest') {
        const { heldUpTo } = this.#facts.answers.of(request.term, to.id);
        if (request.lastLogIndex <= heldUpTo) this.#work.resentSnapshots += 1;
      }
    },
    replySent: (node, request, _reply, candidate) => {
      if (candidate === undefined || !isForVote(request)) return;
      const asked = this.#votes.get(candidate)?.get(keyOf(request, node));
      if (asked !== undefined) asked.isAnswered = true;
    },
    stepped: (node) => {
      const { raft } = node;
      if (raft?.state() !== RaftState.Candidate) this.#votes.delete(node);
      if (raft?.state() === RaftState.Leader) {
        this.#leading.set(node, raft.currentTerm());
        return;
      }
      const term = this.#leading.get(node);
      if (term === undefined) return;
      this.#leading.delete(node);
      if (raft?.state() === RaftState.Shutdown || this.#newestTerm > term) return;
      if (this.#isHeard(node, term, node.profile.leaseTimeoutMs)) this.#work.stepDowns += 1;
      this.#givenUp += 1;
    },
  };

  #campaigned(node: NodeView, { term, leadershipTransfer }: RequestVoteRequest): void {
    // One request goes to each voter.
    if (term <= this.#newestTerm) return;
    this.#newestTerm = term;
    if (leadershipTransfer) return;
    const led = this.#facts.newestTermLed;
    const leader = this.#facts.nodes.find((one) => this.#leading.get(one) === led);
    if (leader === undefined || leader === node) return;
    const withinMs = leader.profile.heartbeatTimeoutMs;
    if (this.#isHeard(leader, led, withinMs)) this.#work.elections += 1;
  }

  #askedForVote(node: NodeView, request: VoteRequest, to: NodeView): void {
    const { nowMs } = this.#facts;
    const votes = this.#votes.get(node) ?? new Map<string, AskedVote>();
    this.#votes.set(node, votes);
    const key = keyOf(request, to);
    const before = votes.get(key);
    // The next campaign of a candidate may ask for a pre-vote of the same term; it begins later.
    const isSame = before !== undefined && nowMs < before.sentMs + node.profile.electionTimeoutMs;
    if (!isSame) votes.set(key, { sentMs: nowMs, isAnswered: false });
    else if (before.isAnswered) this.#work.repeatedVotes += 1;
  }

  #sent({ term, entries }: AppendEntriesRequest, to: NodeView): void {
    const { heldUpTo } = this.#facts.answers.of(term, to.id);
    for (const { index } of entries ?? []) {
      this.#work.sentEntries += 1;
      if (index <= heldUpTo) this.#work.resentEntries += 1;
    }
  }

  /** True when a majority has answered what the leader sent in this time. */
  #isHeard(leader: NodeView, term: number, withinMs: number): boolean {
    const [newest] = this.#facts.configurationsOf(leader);
    const { answers, nowMs } = this.#facts;
    const hears = (id: string): boolean =>
      id === leader.id || answers.of(term, id).confirmedMs >= nowMs - withinMs;
    return newest !== undefined && hasMajority(newest.configuration, hears);
  }
}
