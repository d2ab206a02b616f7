import {
  DIVIDED,
  LONELY_RESTORES,
  LONG_LEASES,
  RESTORES_ONLY,
} from '../sim/raft/scripts/narrow-profiles.ts';
import { readDuringRestores, restoreTwiceAlone } from '../sim/raft/scripts/restore-scripts.ts';
import { replaceLeaderUnnoticed, replacePausedLeader } from '../sim/raft/scripts/scripts.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in the answers to clients. */
export const brokenAnswers: readonly Mutant[] = [
  {
    name: 'lost-command-denied',
    title: 'a command that may yet be committed is said not to be',
    file: 'raft/runtime/main-lane/pending-replies.ts',
    find: 'future?.lost(error);',
    replace: 'future?.rejected(error);',
    run: { faults: DIVIDED },
    seeds: 60,
  },
  {
    name: 'answered-before-commit',
    title: 'a command is acknowledged when it is in the log of its leader',
    file: 'raft/runtime/main-lane/effect-runner.ts',
    find: 'inFlight.push(entry.index, future, sizeOf(entry));',
    replace:
      'inFlight.push(entry.index, null, sizeOf(entry));\n' +
      '      future?.setIndex(entry.index);\n' +
      '      future?.applied({ index: entry.index, output: undefined });',
    seeds: 10,
  },
  {
    name: 'barrier-answered-early',
    title: 'a barrier is answered before it is committed',
    file: 'raft/runtime/main-lane/effect-runner.ts',
    find: 'inFlight.push(entry.index, future, sizeOf(entry));',
    replace:
      'const early = future !== null && entry.type === 4;\n' +
      '      inFlight.push(entry.index, early ? null : future, sizeOf(entry));\n' +
      '      if (early) {\n' +
      '        future.setIndex(entry.index);\n' +
      '        future.applied(undefined);\n' +
      '      }',
    seeds: 20,
  },
  {
    name: 'verify-from-stale-answers',
    title: 'an answer to a request from before the question confirms a leader',
    file: 'raft/core/read/pending-reads.ts',
    find: 'if (read.round >= round) break;',
    replace: 'if (read.round > round) break;',
    run: { faults: [], script: replaceLeaderUnnoticed, profile: LONG_LEASES },
    seeds: 200,
  },
  {
    name: 'verify-without-asking',
    title: 'a leader confirms itself',
    file: 'raft/core/read/verify-leader.ts',
    find: '  else askQuorum(node, leadership, { requestID, readIndex: undefined }, out);',
    replace: `  else out.push({ kind: 'settle', requestID, value: undefined });`,
    run: { faults: ['pause', 'isolate'], profile: { workEveryMs: 5 } },
    seeds: 400,
  },
  {
    name: 'read-after-pause',
    title: 'a leader that was stopped serves a read by the lease it had before',
    file: 'raft/core/read/verify-leader.ts',
    find: '  else askQuorum(node, leadership, { requestID, readIndex: node.commitIndex }, out);',
    replace:
      '  else if ([...leadership.peers.values()].every((p) => p.heartbeatFailures === 0)) {\n' +
      "    out.push({ kind: 'settle', requestID, value: node.commitIndex });\n" +
      '  } else askQuorum(node, leadership, { requestID, readIndex: node.commitIndex }, out);',
    run: { faults: [], script: replacePausedLeader, profile: LONG_LEASES },
    seeds: 100,
  },
  {
    name: 'read-before-applied',
    title: 'a read does not wait until its index is applied',
    file: 'raft/runtime/main-lane/linear-reader.ts',
    find: 'const pending = fsm.untilFinished(index);',
    replace: 'const pending = index < 0 ? fsm.untilFinished(index) : undefined;',
    run: { profile: { applyMs: 0.5, workEveryMs: 5 } },
    seeds: 100,
  },
  {
    name: 'read-of-a-restore-no-quorum-has',
    title: 'a read that waits while a restore replaces the state returns the new state at once',
    file: 'raft/runtime/main-lane/linear-reader.ts',
    find: 'if (fsm.finishedIndex <= this.#context.node.commitIndex) return index;',
    replace: 'if (fsm.finishedIndex <= this.#context.node.commitIndex || index > 0) return index;',
    run: { faults: [], script: readDuringRestores, profile: LONELY_RESTORES },
    seeds: 200,
  },
  {
    name: 'leader-refused-and-followed',
    title: 'servers that reject the log of a leader go on answering its heartbeats',
    file: 'raft/core/admit/committed-entries.ts',
    find: 'node.contradiction = { term: request.term, error };',
    replace: '',
    run: { faults: [], script: restoreTwiceAlone, profile: RESTORES_ONLY },
    seeds: 100,
  },
  {
    name: 'interrupted-restore-stays',
    title: 'a leader takes no snapshot for a follower with an interrupted restore',
    file: 'raft/core/snapshot/interrupted-restore.ts',
    find: 'if (term > restoreTerm) out.push(',
    replace: 'if (term < 0) out.push(',
    seeds: 500,
  },
  {
    name: 'no-op-replaces-no-restore',
    title: 'the snapshot for a follower with an interrupted restore ends at the last command',
    file: 'raft/runtime/fsm/snapshot-loop.ts',
    find: 'this.#fsm.takeSnapshot(upTo)',
    replace: 'this.#fsm.takeSnapshot()',
    seeds: 500,
  },
  {
    name: 'reads-forgotten',
    title: 'reads that wait when a leadership ends are never answered',
    file: 'raft/core/leader.ts',
    find:
      '  for (const requestID of leadership.reads.abandon()) ' + 'out.fail(requestID, error);\n',
    replace: '  leadership.reads.abandon();\n',
    run: { faults: DIVIDED },
    seeds: 100,
  },
];
