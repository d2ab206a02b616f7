import { utf8ToString } from '../../../../internal/bytes.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** The newest request that a server has answered as a follower. */
interface Heard {
  readonly leader: NodeView | undefined;
  /** The address by which it names itself: a follower may look for it there. */
  readonly address: Uint8Array | null;
  readonly sentMs: number;
  readonly term: number;
}

/**
 * A server that has heard its leader within the heartbeat timeout starts no election, and asks for
 * no pre-vote, while that server leads: unless it was told to take over, or the leader refuses
 * connections as if its process had ended.
 */
export const campaignsAfterSilence: Invariant = {
  name: 'campaigns-after-silence',
  source: 'Raft paper, §5.2 ("if a follower receives no communication over a period of time")',
  watch(facts, violated) {
    const heard = new Map<string, Heard>();
    return {
      started: ({ id }) => void heard.delete(id),
      replySent({ id }, request, reply, leader) {
        if (request.kind === 'TimeoutNowRequest') heard.delete(id);
        if (request.kind !== 'AppendEntriesRequest' || !('success' in reply)) return;
        const sentMs = facts.answers.sentMsOf(request, facts.nowMs);
        const address = request.rpcHeader.addr;
        if (reply.success) heard.set(id, { leader, address, sentMs, term: request.term });
      },
      dialRefused({ id }, to) {
        const last = heard.get(id);
        if (last === undefined || to === undefined) return;
        if (last.leader === to || utf8ToString(last.address) === to.address) heard.delete(id);
      },
      requestSent({ id, profile }, request) {
        const { kind } = request;
        if (kind !== 'RequestVoteRequest' && kind !== 'RequestPreVoteRequest') return;
        if ('leadershipTransfer' in request && request.leadershipTransfer) return;
        const { leader, sentMs = 0, term = 0 } = heard.get(id) ?? {};
        // A request of an earlier campaign has waited for its connection.
        if (request.term <= term) return;
        const silentMs = facts.nowMs - sentMs;
        if (leader?.raft?.state() !== RaftState.Leader) return;
        if (silentMs >= profile.heartbeatTimeoutMs) return;
        violated(`${id} campaigns ${silentMs.toFixed()} ms after it has heard ${leader.id}`);
      },
    };
  },
};
