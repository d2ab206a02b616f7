import type { Mutant } from '../mutant.ts';

/** Mutants in how entries are replicated and committed. */
export const replicationMutants: readonly Mutant[] = [
  {
    name: 'commit-by-counting',
    title: 'entries of an older term are committed by counting',
    file: 'raft/core/shared/commitment.ts',
    find: 'majority < this.startIndex',
    replace: 'majority < 1',
    search: 'raft',
    test: 'raft/core/shared/commitment.test.ts',
  },
  {
    name: 'previous-term-unchecked',
    title: 'a follower appends despite a previous-term mismatch',
    file: 'raft/core/receive/append-entries.ts',
    find: 'if (ours !== remote)',
    replace: 'if (false)',
    search: 'raft',
    test: 'raft/core/receive/append-entries.test.ts',
  },
  {
    name: 'unknown-term-is-a-conflict',
    // Breaks invariant 18: a compacted entry is not a conflict
    title: 'an entry covered by a snapshot is treated as a conflict',
    file: 'raft/core/receive/append-entries.ts',
    find: 'entry.term || covered',
    replace: 'entry.term',
    search: 'raft',
    test: 'raft/core/receive/append-entries-faults.test.ts',
  },
  {
    name: 'one-response-acknowledges-all',
    title: 'the first pipelined response acknowledges all in-flight entries',
    file: 'raft/core/receive/peer-replies.ts',
    find: 'advanceMatchIndex(peer, sent.prevIndex + sent.count,',
    replace: 'advanceMatchIndex(peer, peer.sendIndex - 1,',
    search: 'raft',
    test: 'raft/core/receive/peer-replies.test.ts',
  },
  {
    name: 'repair-skips-past-the-log',
    title: 'the search for a matching entry leaves the log, and causes a needless snapshot',
    file: 'raft/core/receive/peer-replies.ts',
    find: 'Math.min(peer.searchStep, maxStep)',
    replace: 'peer.searchStep',
    search: 'raft',
    test: 'raft/core/receive/peer-replies.test.ts',
  },
  {
    name: 'stale-entries-replicated',
    title: 'a leader sends the uncommitted entries that Go left before a gap',
    file: 'raft/core/replication/replication.ts',
    find: 'isBeforeGap(node, peer.sendIndex)',
    replace: 'false',
    search: 'raft',
    test: 'raft/core/replication/replication.test.ts',
  },
  {
    name: 'trailing-entries-not-compared',
    title: 'a follower ignores a conflict with the trailing entries that its snapshot covers',
    file: 'raft/core/validate/committed-entries.ts',
    find: ' && index < node.terms.firstContiguousIndex',
    replace: '',
    search: 'raft',
    test: 'raft/core/validate/committed-entries.test.ts',
  },
  {
    name: 'acknowledged-before-written',
    // Breaks invariant 4: acknowledge only durable entries
    title: 'entries are acknowledged while they are being written',
    file: 'raft/runtime/log/store-writer.ts',
    find: 'this.#context.dependencies.logs.storeLogs(all)',
    replace: 'void this.#context.dependencies.logs.storeLogs(all)',
    search: 'raft',
    test: 'raft/runtime/main-loop/inbound.test.ts',
  },
  {
    name: 'main-loop-does-not-wait',
    // Breaks invariant 2: commit and apply only in the main loop
    title: 'the main loop handles an input before the previous write completes',
    file: 'raft/runtime/main-loop/main-loop.ts',
    find: 'if (pending !== undefined) {',
    replace: 'pending?.catch((error) => this.#fail(error));\nif (false) {',
    search: 'raft',
    test: 'raft/runtime/main-loop/inbound.test.ts',
  },
  {
    name: 'sends-after-deposed',
    // Breaks invariant 6: recheck leadership after reading entries
    title: 'entries that were read as a leader are sent as a follower',
    file: 'raft/runtime/replication/peer-sender.ts',
    find: 'if (!isCurrent(this.#context, effect)) return;\n    const { peer, prevIndex',
    replace: 'const { peer, prevIndex',
    search: 'raft',
    test: 'raft/runtime/replication/peer-sender.test.ts',
  },
  {
    name: 'heartbeat-in-unwritten-term',
    // Breaks invariant 7: expose only durable state
    title: 'a heartbeat is answered in a term that is still being written',
    file: 'raft/runtime/main-loop/inbound.ts',
    find: 'if (this.#writer.durableTerm !== term) return null;',
    replace: '',
    search: 'raft',
    test: 'raft/runtime/main-loop/inbound.test.ts',
  },
  {
    name: 'entries-before-their-term',
    // Breaks invariant 16: coalesce only consecutive appends
    title: 'entries from a newer term are written before that term is persisted',
    file: 'raft/core/shared/effect.ts',
    find: "isBlockingEffect(effect) && effect.kind !== 'awaitDurable'",
    replace: "['append', 'replaceTail', 'dropLog'].includes(effect.kind)",
    search: 'raft',
    test: 'raft/core/shared/effect.test.ts',
  },
];
