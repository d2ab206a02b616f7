import { bytesEqual, utf8ToString } from '../../../../internal/bytes.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

interface Heard {
  readonly term: number;
  /** When the leader of this term sent what was heard last; virtual milliseconds. */
  readonly sentMs: number;
  readonly leader: Uint8Array | null;
  /** The address by which it names itself: a follower may look for it there. */
  readonly address: Uint8Array | null;
  /** When the leader refused a connection after that; -1 for never. */
  refusedMs: number;
}

/** A leader whose process has ended must be silent for so long. */
const SILENCE_MS = 30;

/**
 * A server that has heard its leader within the heartbeat timeout gives no other server its vote or
 * pre-vote, unless the leader transfers its leadership, or refuses connections and is silent. So a
 * server that was removed, or cut off, deposes nobody.
 */
export const noVoteAgainstALeader: Invariant = {
  name: 'no-vote-against-a-leader',
  source: "Raft paper, §6, last paragraph; Ongaro's thesis, §4.2.3 and §9.6",
  watch(facts, violated) {
    const heard = new Map<string, Heard>();
    return {
      started: ({ id }) => void heard.delete(id),
      requestSent({ id }, { kind }) {
        // It campaigns itself: its leader was silent, or has told it to.
        if (kind === 'RequestVoteRequest' || kind === 'RequestPreVoteRequest') heard.delete(id);
      },
      dialRefused({ id }, to) {
        const last = heard.get(id);
        if (last === undefined || to === undefined) return;
        const isNamed = utf8ToString(last.address) === to.address;
        if (isNamed || utf8ToString(last.leader) === to.id) last.refusedMs = facts.nowMs;
      },
      replySent({ id, profile }, request, reply) {
        const { rpcHeader } = request;
        if (request.kind === 'AppendEntriesRequest' && 'success' in reply && reply.success) {
          const { term } = request;
          const sentMs = facts.answers.sentMsOf(request, facts.nowMs);
          const before = heard.get(id);
          // What a leader sent before it ended is no sign of life.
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
        // A leader that transfers its leadership is not heard any more.
        if (isVote && request.leadershipTransfer) heard.delete(id);
        const last = heard.get(id);
        if (!('granted' in reply) || !reply.granted || last === undefined) return;
        if (bytesEqual(last.leader, rpcHeader.id)) {
          // A leader that asks for votes leads no more. A pre-vote changes nothing.
          if (isVote) heard.delete(id);
          return;
        }
        if (last.refusedMs >= 0 && facts.nowMs - last.sentMs >= SILENCE_MS) return;
        const agoMs = facts.nowMs - last.sentMs;
        if (agoMs >= profile.heartbeatTimeoutMs) return;
        const what = isVote ? 'vote' : 'pre-vote';
        violated(`${id} gives its ${what} away ${agoMs.toFixed()} ms after it heard its leader`);
      },
    };
  },
};
