import type { Mutant } from '../mutant.ts';

/** Mutants in reads and command results. */
export const clientMutants: readonly Mutant[] = [
  {
    name: 'read-before-own-commit',
    // Breaks invariant 11: confirm leadership and wait before a read
    title: 'a new leader serves reads before it has committed an entry',
    file: 'raft/core/read/verify-leader.ts',
    find: 'if (!mayRead(node, leadership)) leadership.reads.defer',
    replace: 'if (false) leadership.reads.defer',
    search: 'raft',
    test: 'raft/core/read/verify-leader.test.ts',
  },
  {
    name: 'read-before-applied',
    // Breaks invariant 11: confirm leadership and wait before a read
    title: 'a read waits until its index is queued, not until it is applied',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'index <= this.#finished &&',
    replace: 'index <= this.#enqueued &&',
    search: 'raft',
    test: 'raft/runtime/main-loop/linearizable-reader.test.ts',
  },
  {
    name: 'lost-command-denied',
    title: 'a command that may still commit is reported as not applied',
    file: 'raft/runtime/shared/pending-replies.ts',
    find: 'future?.lost(error)',
    replace: 'future?.rejected(error)',
    search: 'raft',
    test: 'raft/runtime/shared/pending-replies.test.ts',
  },
  {
    name: 'lost-entries-stay-in-flight',
    // Breaks invariant 14: bound queues and long tasks
    title: 'entries from an earlier term count against the in-flight limit forever',
    file: 'raft/runtime/shared/pending-replies.ts',
    find: 'this.#bytes -= this.#sizes.pop() ?? 0',
    replace: 'this.#sizes.pop()',
    search: 'raft',
    test: 'raft/runtime/shared/pending-replies.test.ts',
  },
  {
    name: 'command-not-copied',
    title: 'a command aliases a buffer that the caller reuses',
    file: 'raft/runtime/main-loop/requests.ts',
    find: 'data && this.#copyData(type, data)',
    replace: 'data',
    search: 'raft',
    test: 'raft/test/replication/apply.test.ts',
  },
  {
    name: 'released-before-applied',
    title: 'a full entry cache releases a command that the FSM is about to apply',
    file: 'raft/runtime/log/entries.ts',
    find: ' && dropped.index <= appliedIndex',
    replace: '',
    search: 'raft',
    test: 'raft/runtime/log/entries-release.test.ts',
  },
];
