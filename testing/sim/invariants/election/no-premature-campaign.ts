import { utf8ToString } from '../../../../internal/bytes.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';

/** The latest request that a server accepted as a follower. */
interface LeaderContact {
  readonly leader: NodeView | undefined;
  /** The leader's advertised address, which a follower may probe. */
  readonly address: Uint8Array | null;
  readonly sentMs: number;
  readonly term: number;
}

/**
 * A server does not start an election or pre-vote within the heartbeat timeout of hearing from an
 * active leader, unless it received TimeoutNow or the leader refuses connections as if it had
 * exited.
 */
export const noPrematureCampaign: Invariant = {
  name: 'no-premature-campaign',
  source: 'Raft paper, §5.2 ("if a follower receives no communication over a period of time")',
  watch(facts, violated) {
    const heard = new Map<string, LeaderContact>();
    return {
      started: ({ id }) => void heard.delete(id),
      replySent({ id }, request, reply, to) {
        if (request.kind === 'TimeoutNowRequest') heard.delete(id);
        if (request.kind !== 'AppendEntriesRequest' || !('success' in reply)) return;
        const sentMs = facts.replies.sentMsOf(request, facts.nowMs);
        const address = request.rpcHeader.addr;
        // The reply's receiver is known only by that address, which may be another server's.
        const leader = facts.node(utf8ToString(request.rpcHeader.id)) ?? to;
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
        // Ignore a request from an earlier campaign that was waiting for a connection.
        if (request.term <= term) return;
        const silentMs = facts.nowMs - sentMs;
        if (leader?.raft?.state() !== RaftState.Leader) return;
        if (silentMs >= profile.heartbeatTimeoutMs) return;
        violated(`${id} campaigned only ${silentMs.toFixed()} ms after hearing from ${leader.id}`);
      },
    };
  },
};
