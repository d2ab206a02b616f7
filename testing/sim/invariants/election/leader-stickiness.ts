import { bytesEqual, utf8ToString } from '../../../../internal/bytes.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

interface LeaderContact {
  readonly term: number;
  /** Send time of the latest request from this term's leader, in virtual milliseconds. */
  readonly sentMs: number;
  readonly leader: Uint8Array | null;
  /** The leader's advertised address, which a follower may probe. */
  readonly address: Uint8Array | null;
  /** When the leader refused a connection after that; -1 for never. */
  refusedMs: number;
}

/** How long a leader that refuses connections must be silent to be presumed dead. */
const SILENCE_MS = 30;
/** A node's clock has an offset from virtual time, so the same interval can round differently. */
const ROUNDING_MS = 1e-6;

/**
 * Within the heartbeat timeout of hearing from its leader, a server grants no vote or pre-vote to
 * another server, unless the leader is transferring leadership, or is silent and refuses
 * connections. This keeps removed or partitioned servers from deposing the leader.
 */
export const leaderStickiness: Invariant = {
  name: 'leader-stickiness',
  source: "Raft paper, §6, last paragraph; Ongaro's thesis, §4.2.3 and §9.6",
  watch(facts, violated) {
    const heard = new Map<string, LeaderContact>();
    return {
      started: ({ id }) => void heard.delete(id),
      requestSent({ id }, { kind }) {
        // The server is campaigning, so its leader either timed out or sent TimeoutNow.
        if (kind === 'RequestVoteRequest' || kind === 'RequestPreVoteRequest') heard.delete(id);
      },
      dialRefused({ id }, to) {
        const last = heard.get(id);
        if (last === undefined || to === undefined) return;
        const isAdvertised = utf8ToString(last.address) === to.address;
        if (isAdvertised || utf8ToString(last.leader) === to.id) last.refusedMs = facts.nowMs;
      },
      replySent({ id, profile }, request, reply) {
        const { rpcHeader } = request;
        if (request.kind === 'AppendEntriesRequest' && 'success' in reply && reply.success) {
          const { term } = request;
          const sentMs = facts.replies.sentMsOf(request, facts.nowMs);
          const before = heard.get(id);
          // A request sent before the leader exited does not show that it is alive.
          const knownMs = Math.max(before?.sentMs ?? -1, before?.refusedMs ?? -1);
          if (term > (before?.term ?? -1) || sentMs > knownMs)
            heard.set(id, {
              term,
              sentMs,
              leader: rpcHeader.id,
              address: rpcHeader.addr,
              refusedMs: -1,
            });
        }
        // A new leader whose entries do not match yet: the previous leader is deposed.
        if (request.kind === 'AppendEntriesRequest' && 'success' in reply && !reply.success) {
          const isNew = request.term > (heard.get(id)?.term ?? 0);
          if (isNew && reply.term === request.term) heard.delete(id);
        }
        const isVote = request.kind === 'RequestVoteRequest';
        if (!isVote && request.kind !== 'RequestPreVoteRequest') return;
        // A leadership transfer invalidates the last leader contact.
        if (isVote && request.leadershipTransfer) heard.delete(id);
        const last = heard.get(id);
        if (!('granted' in reply) || last === undefined) return;
        if (bytesEqual(last.leader, rpcHeader.id)) {
          // A leader that requests votes has stepped down. In a later term, that holds even if it
          // is refused the vote. A pre-vote changes nothing.
          if (isVote && (reply.granted || request.term > last.term)) heard.delete(id);
          return;
        }
        if (!reply.granted) return;
        if (last.refusedMs >= 0 && facts.nowMs - last.sentMs >= SILENCE_MS) return;
        const agoMs = facts.nowMs - last.sentMs;
        if (agoMs >= profile.heartbeatTimeoutMs - ROUNDING_MS) return;
        const what = isVote ? 'vote' : 'pre-vote';
        violated(
          `${id} granted a ${what} only ${agoMs.toFixed()} ms after hearing from its leader`,
        );
      },
    };
  },
};
