import { NODE_LIMITS } from '../../raft/runtime/node-limits.ts';
import {
  BARE_LOGS,
  DIVIDED,
  LATE_ANSWERS,
  ORPHANS,
  SLOW_RESTORES,
  SNAPSHOTS,
} from '../sim/raft/scripts/narrow-profiles.ts';
import {
  answerLate,
  joinManyWrites,
  orphanLongSuffixes,
  returnBriefly,
  returnToManyWrites,
} from '../sim/raft/scripts/scripts.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in how entries are replicated and committed. */
export const brokenReplication: readonly Mutant[] = [
  {
    name: 'commit-by-counting',
    title: 'entries of an older term are committed by counting',
    file: 'raft/core/replication/commitment.ts',
    find: 'majority < this.startIndex',
    replace: 'majority < 1',
    run: { faults: DIVIDED },
    seeds: 400,
  },
  {
    name: 'previous-term-unchecked',
    title: 'a follower appends behind an entry of another term',
    file: 'raft/core/replication/append-entries.ts',
    find: '  if (ours !== remote) {',
    replace: '  if (ours !== remote && index < 0) {',
    run: {
      faults: ['isolate', 'split', 'kill', 'pause'],
      profile: { memberChanges: false, trailingLogs: 1000, workEveryMs: 10 },
    },
    seeds: 400,
  },
  {
    name: 'repeated-request-cuts',
    title: 'a request that comes a second time ends the log behind its last entry',
    file: 'raft/core/replication/append-entries.ts',
    find: 'if (ours === entry.term || covered) continue;',
    replace: 'if ((ours === entry.term && entry.index <= node.commitIndex) || covered) continue;',
    run: { faults: ['duplication', 'reordering', 'storm'] },
    seeds: 100,
  },
  {
    name: 'newer-term-not-adopted',
    title: 'a follower takes the entries of a newer term and stays in its own',
    file: 'raft/core/term.ts',
    find: '  if (request.term > node.currentTerm || node.role',
    replace: '  if (node.role',
    run: { faults: DIVIDED },
    seeds: 100,
  },
  {
    name: 'previous-entry-of-nothing-unchecked',
    title: 'a follower agrees with the log of its leader when a request has no entries',
    file: 'raft/core/replication/append-entries.ts',
    find: '  if (!previousMatches(node, request)) return answer(false, true);',
    replace:
      '  if (request.entries?.length && !previousMatches(node, request)) {\n' +
      '    return answer(false, true);\n  }',
    run: { faults: DIVIDED },
    seeds: 200,
  },
  {
    name: 'stale-reply-counted',
    title: 'an answer to an earlier leadership counts for the present one',
    file: 'raft/core/step.ts',
    find:
      "  const { leadership } = 'peer' in input ? input.peer : input;\n" +
      '  if (node.leadership !== leadership) return; // Fault: a reply to an earlier leadership\n' +
      "  if ('peer' in input && input.peer.hasEnded) return;\n",
    replace:
      '  const { leadership } = node;\n  if (leadership === null) return;\n' +
      "  Object.assign('peer' in input ? input.peer : input, { leadership });\n",
    run: { faults: [], script: answerLate, profile: LATE_ANSWERS },
    seeds: 100,
  },
  {
    name: 'heartbeat-of-old-leader-answered',
    title: 'a follower answers heartbeats of an older term as if their sender still led',
    file: 'raft/core/replication/append-entries.ts',
    find: 'if (request.term < node.currentTerm) return answer(false, false);',
    replace:
      'if (request.term < node.currentTerm) {\n' +
      '    const { term, prevLogEntry } = request;\n' +
      '    if (prevLogEntry > 0 || request.entries?.length) return answer(false, false);\n' +
      '    const rpcHeader = node.self.header;\n' +
      '    const fields = { rpcHeader, term, lastLog: lastIndex, success: true };\n' +
      '    const reply = new AppendEntriesResponse(fields);\n' +
      "    return out.push({ kind: 'reply', requestID, reply });\n  }",
    seeds: 200,
  },
  {
    name: 'commit-quorum-off-by-one',
    title: 'an entry is committed by one server too few',
    file: 'raft/core/replication/commitment.ts',
    find: 'Math.floor((sorted.length - 1) / 2)',
    replace: 'Math.min(Math.floor((sorted.length - 1) / 2) + 1, sorted.length - 1)',
    seeds: 20,
  },
  {
    name: 'nonvoter-counted',
    title: 'servers without a vote count towards a commit',
    edits: [
      {
        file: 'raft/core/replication/commitment.ts',
        find: '    for (const { id } of votersOf(configuration)) this.#matchIndexes.set(id, 0);',
        replace: '    for (const { id } of configuration.servers) this.#matchIndexes.set(id, 0);',
      },
      {
        file: 'raft/core/replication/commitment.ts',
        find: '    for (const { id } of votersOf(configuration)) {',
        replace: '    for (const { id } of configuration.servers) {',
      },
    ],
    run: { profile: { memberChanges: true } },
    seeds: 400,
  },
  {
    name: 'own-write-counted-early',
    title: 'a leader counts its own entries before its disk has them',
    file: 'raft/runtime/main-lane/effect-runner.ts',
    find: '    const [proposal] = proposals;\n',
    replace:
      '    const [proposal] = proposals;\n' +
      "    this.#context.post({ kind: 'commitAdvanced', leadership });\n" +
      '    leadership.commitment.match(this.#context.node.self.id, last);\n',
    seeds: 60,
  },
  {
    name: 'commit-without-leader',
    title: 'a follower takes whatever it has for committed',
    file: 'raft/core/replication/append-entries.ts',
    find: 'const commitIndex = Math.min(request.leaderCommitIndex, lastNew);',
    replace: 'const commitIndex = request.leaderCommitIndex > 0 ? lastNew : 0;',
    seeds: 40,
  },
  {
    name: 'stale-memory',
    title: 'memory still serves the tail that was replaced on the disk',
    file: 'raft/runtime/main-lane/effect-runner.ts',
    find: "      case 'replaceTail':\n        this.#remember(effect.entries);",
    replace: `      case 'replaceTail':`,
    run: { faults: [], script: orphanLongSuffixes, profile: ORPHANS },
    seeds: 200,
  },
  {
    name: 'broken-pipeline-forgotten-612',
    title: 'a pipeline that breaks under a request is never given up',
    edits: [
      {
        file: 'raft/runtime/replication/peer-sender.ts',
        find:
          "        this.#context.node.log.error(fields, 'failed to pipeline appendEntries');\n" +
          '      }\n' +
          "      this.#context.stepPeer({ kind: 'sendFailed', peer, epoch, error });",
        replace:
          "        this.#context.node.log.error(fields, 'failed to pipeline appendEntries');\n" +
          '      }',
      },
      {
        file: 'raft/core/replication/peer-replies.ts',
        find:
          'replaceRestore(node, peer, error, out)) return;\n' +
          '    returnToProbe(peer, out);\n' +
          '    backOff(peer, out);',
        replace:
          'replaceRestore(node, peer, error, out)) return;\n' +
          "    if (peer.state !== 'pipeline') {\n" +
          '      returnToProbe(peer, out);\n' +
          '      backOff(peer, out);\n' +
          '    }',
      },
    ],
    run: { faults: ['reset', 'loss', 'storm'] },
    seeds: 40,
  },
  {
    name: 'entries-behind-snapshot-forgotten',
    title: 'a leader forgets the entries behind a snapshot that it is still sending',
    file: 'raft/core/snapshot/compaction.ts',
    find: '      first = Math.min(first, peer.snapshotIndex);',
    replace: '',
    run: {
      faults: [],
      durationMs: 5000,
      script: returnToManyWrites,
      profile: SLOW_RESTORES,
    },
    seeds: 40,
  },
  {
    name: 'late-install-not-noticed',
    title: 'a leader pauses longer and longer, although its follower installs each snapshot',
    file: 'raft/core/replication/peer-replies.ts',
    find: '  noticeInstalledSnapshot(node, peer, reply.lastLog, out);\n',
    replace: '',
    run: {
      faults: [],
      durationMs: 16_000,
      script: returnToManyWrites,
      profile: {
        ...SLOW_RESTORES,
        ...SNAPSHOTS,
        rpcTimeoutMs: 60,
        workEveryMs: 100_000,
        proposalsPerSecond: 30,
        limits: { ...NODE_LIMITS, retainableBytes: 1, logMarkBytes: 1 },
      },
    },
    seeds: 40,
  },
  {
    name: 'term-before-the-log-forgotten',
    title: 'a leader that has a newer snapshot cannot go on behind the one that it is sending',
    file: 'raft/core/snapshot/compaction.ts',
    find: '  node.terms.noteBefore(node.snapshotIndex, node.snapshotTerm);\n',
    replace: '',
    run: { faults: [], script: returnBriefly, profile: BARE_LOGS },
    seeds: 200,
  },
  {
    name: 'entries-for-new-voter-forgotten',
    title: 'a leader forgets the entries behind a snapshot that it sends to a server that joins',
    file: 'raft/core/snapshot/compaction.ts',
    find: '[...leadership.peers.values(), ...joining]',
    replace: 'leadership.peers.values()',
    run: {
      faults: [],
      durationMs: 5000,
      script: joinManyWrites,
      profile: { ...SLOW_RESTORES, spares: 1 },
    },
    seeds: 40,
  },
  {
    name: 'pause-without-end',
    title: 'a follower far behind gets nothing more after its first pause',
    file: 'raft/runtime/replication/pace.ts',
    find: '      this.#goOn = null;\n      goOn();',
    replace: '      this.#goOn = null;',
    run: {},
    seeds: 500,
  },
];
