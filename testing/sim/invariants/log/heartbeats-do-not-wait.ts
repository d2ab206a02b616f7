import type { AppendEntriesRequest, RPCRequest } from '../../../../raft/ports/messages.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

/** An answer may take this long where nothing holds it up. */
const SLACK_MS = 1;

/** The leader whose entries a server writes. */
interface Followed {
  readonly term: number;
  /** When the first of them were given to the disk. */
  readonly sinceMs: number;
}

/** True for a request that neither brings nor compares entries. */
function isHeartbeat(request: RPCRequest): request is AppendEntriesRequest {
  if (request.kind !== 'AppendEntriesRequest' || request.leaderCommitIndex > 0) return false;
  return request.prevLogEntry === 0 && (request.entries?.length ?? 0) === 0;
}

/**
 * A server that writes entries of a leader has its term on the disk, and answers its heartbeats
 * while the disk is busy. A leader that hears nothing until its first entries are written may step
 * down, and the next one has the same to write.
 */
export const heartbeatsDoNotWait: Invariant = {
  name: 'heartbeats-do-not-wait',
  source: 'hashicorp/raft v1.7.3, Raft.processHeartbeat (heartbeats do not wait for the main loop)',
  watch(facts, violated) {
    const arrivedMs = new WeakMap<RPCRequest, number>();
    const followed = new Map<string, Followed>();
    /** The newest leader that each server has heard. An older one may wait: its term is over. */
    const newestTerms = new Map<string, number>();
    return {
      started: ({ id }) => void followed.delete(id),
      writeIssued({ id, raft }, write) {
        // A server that starts writes its last entry again, and follows nobody yet.
        if (raft === null || (write.kind !== 'store' && write.kind !== 'replace')) return;
        const term = write.logs.at(-1)?.term ?? 0;
        if (term > (followed.get(id)?.term ?? 0)) followed.set(id, { term, sinceMs: facts.nowMs });
      },
      requestArrived({ id, raft }, request) {
        // What arrives during a start waits for its end.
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
        violated(`${id} lets a heartbeat of its leader wait for ${waitedMs.toFixed()} ms`);
      },
    };
  },
};
