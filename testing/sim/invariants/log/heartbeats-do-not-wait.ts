import type { RPCRequest } from '../../../../raft/ports/messages.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import { isHeartbeat } from '../../checker/reference-rules.ts';

/** The maximum latency of a reply that is not blocked. */
const SLACK_MS = 1;

/** The leader whose entries a server writes. */
interface Followed {
  readonly term: number;
  /** When the first write of this leader's entries was issued. */
  readonly sinceMs: number;
}

/**
 * A server that is writing a leader's entries has already persisted its term, so it replies to
 * heartbeats while the disk is busy. Otherwise the leader could lose its lease before its first
 * entries are written, and so could each successor.
 */
export const heartbeatsDoNotWait: Invariant = {
  name: 'heartbeats-do-not-wait',
  source: 'hashicorp/raft v1.7.3, Raft.processHeartbeat (heartbeats do not wait for the main loop)',
  watch(facts, violated) {
    const arrivedMs = new WeakMap<RPCRequest, number>();
    const followed = new Map<string, Followed>();
    /** The latest leader term seen by each server. Heartbeats from older terms may be delayed. */
    const newestTerms = new Map<string, number>();
    return {
      started: ({ id }) => void followed.delete(id),
      writeIssued({ id, raft }, write) {
        // During startup, a server rewrites its last entry without following any leader.
        if (raft === null || (write.kind !== 'store' && write.kind !== 'replace')) return;
        const term = write.logs.at(-1)?.term ?? 0;
        if (term > (followed.get(id)?.term ?? 0)) followed.set(id, { term, sinceMs: facts.nowMs });
      },
      requestArrived({ id, raft }, request) {
        // Requests that arrive during startup wait until it completes.
        if (raft !== null) arrivedMs.set(request, facts.nowMs);
        if (request.kind !== 'AppendEntriesRequest') return;
        newestTerms.set(id, Math.max(newestTerms.get(id) ?? 0, request.term));
      },
      replySent({ id, resumedMs }, request, reply) {
        if (!isHeartbeat(request) || !('success' in reply) || !reply.success) return;
        const leader = followed.get(id);
        if (leader?.term !== request.term || newestTerms.get(id) !== request.term) return;
        const sinceMs = Math.max(arrivedMs.get(request) ?? facts.nowMs, leader.sinceMs, resumedMs);
        const waitedMs = facts.nowMs - sinceMs;
        if (waitedMs <= SLACK_MS) return;
        violated(`${id} delayed its reply to a leader heartbeat by ${waitedMs.toFixed()} ms`);
      },
    };
  },
};
