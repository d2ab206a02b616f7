import type { ServerID } from '../../../raft/configuration.ts';
import type { RPCReply, RPCRequest } from '../../../raft/ports/messages.ts';

/** The replies of a server to the leader of one term. */
export interface Answered {
  /** The server has acknowledged all entries up to this index. */
  readonly heldUpTo: number;
  /** Send time of the newest request that it answered with success; virtual milliseconds. */
  readonly confirmedMs: number;
  /** Send time of the newest request that it answered; virtual milliseconds. */
  readonly heardMs: number;
}

const NOTHING: Answered = { heldUpTo: 0, confirmedMs: -1, heardMs: -1 };

/**
 * The replies of all servers, counted as in the paper: for the server that replied, and for the
 * candidate or leader of the request's term.
 */
export class Answers {
  readonly #sentMs = new WeakMap<RPCRequest, number>();
  readonly #toLeaders = new Map<number, Map<ServerID, Answered>>();
  readonly #votes = new Set<string>();

  /** What `id` has answered to the leader of `term`. */
  of(term: number, id: ServerID): Answered {
    return this.#toLeaders.get(term)?.get(id) ?? NOTHING;
  }

  /** True when `id` has given its vote of `term` to that candidate. */
  hasVoted(term: number, id: ServerID, candidate: ServerID): boolean {
    return this.#votes.has(`${term} ${id} ${candidate}`);
  }

  /** A request leaves its sender. */
  requestSent(request: RPCRequest, nowMs: number): void {
    this.#sentMs.set(request, nowMs);
  }

  /** For a request that was sent as bytes, the arrival time is used as the send time. */
  requestArrived(request: RPCRequest, nowMs: number): void {
    if (!this.#sentMs.has(request)) this.#sentMs.set(request, nowMs);
  }

  /** When a request was sent; now, if that was not observed. */
  sentMsOf(request: RPCRequest, nowMs: number): number {
    return this.#sentMs.get(request) ?? nowMs;
  }

  /** The answer of `id` leaves it. */
  replySent(id: ServerID, request: RPCRequest, reply: RPCReply, nowMs: number): void {
    if (reply.kind === 'RequestVoteResponse') {
      if (request.kind !== 'RequestVoteRequest' || !reply.granted) return;
      this.#votes.add(
        `${reply.term} ${id} ${String.fromCharCode(...(request.rpcHeader.id ?? []))}`,
      );
      return;
    }
    if (request.kind !== 'AppendEntriesRequest' && request.kind !== 'InstallSnapshotRequest')
      return;
    const before = this.of(request.term, id);
    const sentMs = this.sentMsOf(request, nowMs);
    const succeeded = 'success' in reply && reply.success;
    const isAppend = request.kind === 'AppendEntriesRequest';
    const upTo = isAppend
      ? request.prevLogEntry + (request.entries?.length ?? 0)
      : request.lastLogIndex;
    const answers = this.#toLeaders.get(request.term) ?? new Map<ServerID, Answered>();
    this.#toLeaders.set(request.term, answers);
    answers.set(id, {
      heardMs: Math.max(before.heardMs, sentMs),
      confirmedMs: succeeded ? Math.max(before.confirmedMs, sentMs) : before.confirmedMs,
      heldUpTo: succeeded ? Math.max(before.heldUpTo, upTo) : before.heldUpTo,
    });
  }
}
