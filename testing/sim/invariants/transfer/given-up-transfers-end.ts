import type { Invariant } from '../../checker/invariant-checker.ts';
import { MAX_FAULT_MS, MAX_JOURNEY_MS } from '../../world/delays.ts';

/**
 * After a transfer has succeeded or failed, it no longer causes an election. The request to take
 * over may still be on its way; the server that gets it then asks the leader, and waits for the
 * answer for an election timeout at most. A fault may suspend it meanwhile.
 */
export const givenUpTransfersEnd: Invariant = {
  name: 'given-up-transfers-end',
  source: "Ongaro's thesis, §3.10 (a transfer that takes too long is aborted)",
  watch(facts, violated) {
    let endedMs = Number.NEGATIVE_INFINITY;
    const open = new Set<number>();
    /** When each server began its newest term. It asks for votes when its disk has that term. */
    const begun = new Map<string, number>();
    const isTransfer = (kind: string) => kind.startsWith('transfer');
    return {
      writeIssued({ id }, write) {
        if (write.kind === 'keys' && write.writes.has('CurrentTerm')) begun.set(id, facts.nowMs);
      },
      asked({ kind, number }) {
        if (isTransfer(kind)) open.add(number);
      },
      answered({ kind, number }) {
        if (isTransfer(kind) && open.delete(number)) endedMs = facts.nowMs;
      },
      requestSent({ id, profile }, request) {
        // A script may ask a leader without any client.
        if (request.kind === 'TimeoutNowRequest') endedMs = facts.nowMs;
        if (request.kind !== 'RequestVoteRequest' || !request.leadershipTransfer) return;
        const lateMs = (begun.get(id) ?? facts.nowMs) - endedMs;
        const limitMs = MAX_JOURNEY_MS + MAX_FAULT_MS + profile.electionTimeoutMs;
        if (open.size > 0 || lateMs <= limitMs) return;
        violated(`${id} campaigns for a transfer that is over`);
      },
    };
  },
};
