import {
  CHANGES,
  DIVIDED,
  STOPPED_TARGETS,
  TRANSFERS,
} from '../sim/raft/scripts/narrow-profiles.ts';
import { transferToStopped } from '../sim/raft/scripts/scripts.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in changes of the membership and of the leader. */
export const brokenMembership: readonly Mutant[] = [
  {
    name: 'two-changes-at-once',
    title: 'a change of the membership does not wait for the one before it',
    file: 'raft/core/membership/membership.ts',
    find: '    configurations.latestIndex === configurations.committedIndex &&\n',
    replace: '',
    run: { profile: CHANGES },
    seeds: 100,
  },
  {
    name: 'change-answered-early',
    title: 'a change of the membership is answered when it is in the log of its leader',
    file: 'raft/runtime/main-lane/pending-replies.ts',
    find: '    future.setIndex(index);\n    this.#futures.push(future);\n',
    replace:
      '    future.setIndex(index);\n' +
      '    future.applied(undefined);\n' +
      '    this.#futures.push(null);\n',
    run: { profile: CHANGES },
    seeds: 100,
  },
  {
    name: 'old-configuration-commits',
    title: 'a leader commits by the majority of the configuration before its newest',
    file: 'raft/core/membership/membership.ts',
    find: '  if (leadership.commitment.setConfiguration(next)) {',
    replace: '  if (next.servers.length === 0) {',
    run: { profile: CHANGES },
    seeds: 200,
  },
  {
    name: 'configuration-not-rolled-back',
    title: 'a configuration stays in force although its entry was cut',
    file: 'raft/core/membership/configuration-entries.ts',
    find: '  configurations.latest = configurations.committed;\n',
    replace: '',
    run: { faults: DIVIDED, profile: CHANGES },
    seeds: 500,
  },
  {
    name: 'demoted-leader-shuts-down',
    title: 'a leader that lost its vote takes itself for removed',
    file: 'raft/core/membership/configuration-entries.ts',
    find: "  return inConfiguration(committed, node.self.id) ? 'demoted' : 'removed';",
    replace: "  return 'removed';",
    run: { faults: [], profile: CHANGES },
    seeds: 200,
  },
  {
    name: 'late-order-obeyed',
    title: 'a server that was stopped takes over when it goes on, long after that was given up',
    edits: [
      {
        file: 'raft/core/election/leadership-transfer.ts',
        find: '  sendNow(node, peer, out);\n}\n',
        replace:
          '  sendNow(node, peer, out);\n' +
          '  onPeerAnswered(node, peer, Number.MAX_SAFE_INTEGER, out);\n}\n',
      },
      {
        file: 'raft/core/election/timeout-now.ts',
        find: '  const reason = reasonNotToTakeOver(node, request, now);',
        replace: '  const reason = null;',
      },
      {
        file: 'raft/core/election/timeout-now.ts',
        find: '  if (!request.askFirst) return campaign(',
        replace: '  if (now.ms >= 0) return campaign(',
      },
    ],
    run: { faults: [], durationMs: 6000, script: transferToStopped, profile: STOPPED_TARGETS },
    seeds: 20,
  },
  {
    name: 'transfer-flag-stuck-696',
    title: 'the flag of a transfer stays set in a later leadership',
    edits: [
      {
        file: 'raft/core/leader.ts',
        find: '  node.leadership = leadership;\n',
        replace:
          '  node.leadership = leadership;\n  leadership.transfer = node.unfinished ?? null;\n',
      },
      {
        file: 'raft/core/leader.ts',
        find: '  endTransfer(node, leadership, null, out);',
        replace:
          '  node.unfinished = leadership.transfer;\n  endTransfer(node, leadership, null, out);',
      },
    ],
    run: { faults: [], profile: TRANSFERS },
    seeds: 200,
  },
];
