import {
  CHANGES,
  DIVIDED,
  LATE_ANSWERS,
  PROMOTIONS,
  TRANSFERS,
} from '../sim/raft/scripts/narrow-profiles.ts';
import { promoteAfterLoss, slowDownTheLeader } from '../sim/raft/scripts/scripts.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in what is counted, and for whom. Most do harm only when something else goes wrong, too. */
export const brokenMajorities: readonly Mutant[] = [
  {
    name: 'yes-to-old-leader',
    title: 'a follower answers the heartbeat of an older term with success',
    file: 'raft/core/replication/append-entries.ts',
    find: 'if (request.term < node.currentTerm) return answer(false, false);',
    replace: 'if (request.term < node.currentTerm) return answer(request.entries === null, false);',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'yes-in-an-older-term',
    title: 'a heartbeat of a newer term is answered with success, and the term stays as it was',
    file: 'raft/core/replication/append-entries.ts',
    find: '  const malformed = validateEntries(node, request);\n',
    replace:
      '  if (request.entries === null && request.term > node.currentTerm) ' +
      'return answer(true, false);\n' +
      '  const malformed = validateEntries(node, request);\n',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'length-taken-for-acknowledgement',
    title: 'a leader counts what a follower had before, because its log is long enough',
    file: 'raft/core/replication/peer-replies.ts',
    find: '  if (reply.success) confirmRound(node, peer, sent.round, out);',
    replace:
      '  if (reply.success) confirmRound(node, peer, sent.round, out);\n' +
      '  const held = Math.min(reply.lastLog, node.terms.lastIndex);\n' +
      '  const { leadership } = peer;\n' +
      '  if (leadership.commitment.match(peer.server.id, held)) {\n' +
      "    out.push({ kind: 'post', input: { kind: 'commitAdvanced', leadership } });\n" +
      '  }',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'earlier-acknowledgement-counted',
    title: 'a server that gets a vote counts with what it acknowledged to an earlier leadership',
    edits: [
      {
        file: 'raft/core/leader.ts',
        find: '  node.leadership = null;\n',
        replace:
          '  node.leadership = null;\n' +
          '  node.earlier ??= new Map();\n' +
          '  for (const [id, peer] of leadership.peers) node.earlier.set(id, peer.matchIndex);\n',
      },
      {
        file: 'raft/core/membership/membership.ts',
        find: '  if (leadership.commitment.setConfiguration(next)) {',
        replace:
          '  const known = leadership.commitment.matchIndexOf(change.serverID);\n' +
          '  const isPromoted = known === undefined;\n' +
          '  const hasAdvanced = leadership.commitment.setConfiguration(next);\n' +
          '  const earlier = isPromoted ? (node.earlier?.get(change.serverID) ?? 0) : 0;\n' +
          '  if (leadership.commitment.match(change.serverID, earlier) || hasAdvanced) {',
      },
    ],
    run: { faults: [], durationMs: 3000, script: promoteAfterLoss, profile: PROMOTIONS },
    seeds: 40,
  },
  {
    name: 'read-confirmed-by-older-request',
    title: 'the answer to a request that was sent before a read confirms it',
    file: 'raft/core/read/verify-leader.ts',
    find: 'leadership.reads.ask({ ...read, round: leadership.round });',
    replace: 'leadership.reads.ask({ ...read, round: leadership.round - 1 });',
    run: { faults: [] },
    seeds: 40,
  },
  {
    name: 'lease-from-the-answer',
    title: 'an answer renews the lease from when it comes, however old its question is',
    file: 'raft/runtime/replication/peer-sender.ts',
    find: "this.#context.stepPeer({ kind: 'heartbeatReply', peer, round, sentAtMs, outcome });",
    replace:
      'const answeredMs = this.#context.clock.monotonicMs();\n' +
      "      this.#context.stepPeer({ kind: 'heartbeatReply', peer, round, " +
      'sentAtMs: answeredMs, outcome });',
    run: { faults: [], script: slowDownTheLeader, profile: LATE_ANSWERS },
    seeds: 40,
  },
  {
    name: 'pre-vote-for-shorter-log',
    title: 'a pre-vote is promised to a log that would not get the vote',
    file: 'raft/core/election/pre-vote.ts',
    find: '  if (!isUpToDate(node, request, from, REJECTING)) return false;',
    replace: '  if (lastEntryOf(node).term > request.lastLogTerm) return false;',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'vote-against-a-leader',
    title: 'a server that hears its leader votes for another one',
    file: 'raft/core/election/request-vote.ts',
    find: '  if (hasAnotherLeader(node, candidate) && !request.leadershipTransfer) {',
    replace: '  if (hasAnotherLeader(node, candidate) && node.currentTerm < 0) {',
    run: { faults: DIVIDED, profile: { preVoteDisabled: true } },
    seeds: 100,
  },
  {
    name: 'pre-vote-against-a-leader',
    title: 'a server that hears its leader promises its vote to another one',
    file: 'raft/core/election/pre-vote.ts',
    find: '  if (hasAnotherLeader(node, sender) && !isTransferringTo(node, id)) {',
    replace: '  if (hasAnotherLeader(node, sender) && node.currentTerm < 0) {',
    run: { faults: DIVIDED, profile: { preVoteDisabled: false } },
    seeds: 100,
  },
  {
    name: 'transfer-before-caught-up',
    title: 'a leader transfers its leadership to a server that lacks entries',
    file: 'raft/core/election/leadership-transfer.ts',
    find: "transfer.phase !== 'catching-up' || peer.matchIndex < lastIndexOf(node)",
    replace: "transfer.phase !== 'catching-up' || lastIndexOf(node) < 0",
    run: { faults: [], profile: { ...TRANSFERS, workEveryMs: 5 } },
    seeds: 100,
  },
  {
    name: 'nonvoter-campaigns',
    title: 'a server without a vote starts an election',
    file: 'raft/core/follower.ts',
    find: '  if (hasVote(latest, node.self.id)) return null;',
    replace: '  if (latest.servers.some(({ id }) => id === node.self.id)) return null;',
    run: { faults: DIVIDED, profile: CHANGES },
    seeds: 200,
  },
  {
    name: 'two-servers-removed',
    title: 'the server behind the one that is removed leaves with it',
    file: 'raft/configuration.ts',
    find: 'if (found !== undefined) next.splice(at, 1);',
    replace: 'if (found !== undefined) next.splice(at, 2);',
    run: { faults: [], profile: { ...CHANGES, nodes: 5 } },
    seeds: 100,
  },
];
