import type { Mutant } from './mutant.ts';

/** A fourth set of bugs that were planted without knowledge of the simulator. */
export const brokenUnseenLast: readonly Mutant[] = [
  {
    name: 'second-configuration-does-not-commit-the-first',
    title: 'a second configuration in the log does not mark the first as committed',
    file: 'raft/core/configurations.ts',
    find:
      '  configurations.committed = configurations.latest;\n' +
      '  configurations.committedIndex = configurations.latestIndex;\n' +
      '  configurations.latest = configuration;',
    replace: '  configurations.latest = configuration;',
    seeds: 200,
  },
  {
    name: 'vote-repeated-for-the-same-address',
    title: 'a vote is given again to another server that has the same address',
    file: 'raft/core/request-vote.ts',
    find: "return vote.id === id && (id !== '' || bytesEqual(vote.candidate, encoded));",
    replace: "return (id !== '' && vote.id === id) || bytesEqual(vote.candidate, encoded);",
    seeds: 200,
  },
  {
    name: 'late-local-snapshot-moves-the-index-back',
    title: 'a slow local snapshot overrides a newer installed one of the same term',
    file: 'raft/core/compaction.ts',
    find: 'if (index < node.snapshotIndex || term < node.snapshotTerm) return;',
    replace: 'if (term < node.snapshotTerm) return;',
    seeds: 200,
  },
  {
    name: 'lost-entries-still-count-as-in-flight',
    title: 'the bytes of entries lost with a leadership stay counted as in flight',
    file: 'raft/runtime/main-lane/pending-replies.ts',
    find: 'this.#bytes -= this.#sizes.pop() ?? 0;',
    replace: 'this.#sizes.pop();',
    seeds: 500,
  },
  {
    name: 'snapshot-after-failed-restore-keeps-old-index',
    title: 'a snapshot after a failed restore labels the older state with a later index',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: '      if (failed.index !== null) this.#lastIndex = 0;\n',
    replace: '',
    seeds: 200,
  },
  {
    name: 'no-op-of-a-restore-unreadable-while-log-is-dropped',
    title: 'the no-op after a restore cannot be read while the old log is deleted',
    file: 'raft/runtime/main-lane/effect-runner.ts',
    find: '        this.#keepInMemory(list, at);\n',
    replace: '',
    seeds: 500,
  },
  {
    name: 'entries-share-the-read-buffer',
    title: 'entries that were read point into a buffer that the next load overwrites',
    file: 'store/segment.ts',
    find: 'decodeRecord(index, record, this.#seed, sliceOf)',
    replace: 'decodeRecord(index, record, this.#seed)',
    seeds: 200,
  },
  {
    name: 'deleted-configuration-index-still-tracked',
    title: 'indexes of configurations in a cut tail are still reported at the start',
    file: 'store/segment-log.ts',
    find: 'tracked.filter((index) => index >= first && index <= last)',
    replace: 'tracked.filter((index) => index >= first)',
    seeds: 200,
  },
  {
    name: 'given-away-buffer-becomes-the-spare',
    title: 'a buffer with the first bytes of a snapshot is reused for other messages',
    file: 'transport/receive-buffer.ts',
    find: '    this.#isRoom = false;\n' + '    this.#consume(all.length);',
    replace: '    this.#consume(all.length);',
    seeds: 200,
  },
  {
    name: 'answered-requests-stay-in-read-ahead',
    title: 'the bytes of answered requests count against a connection for ever',
    file: 'transport/server-connection.ts',
    find: '        this.#slotBytes -= slot.sizeBytes;\n',
    replace: '',
    seeds: 500,
  },
  {
    name: 'error-of-early-sync-is-ignored',
    title: 'an error of the early sync of a large snapshot is ignored',
    file: 'snapshot/file-snapshot-sink.ts',
    find:
      'this.#init.stateFile.sync().catch((thrown: unknown) => {\n' +
      '      this.#failure ??= asError(thrown);\n' +
      '    });',
    replace: 'this.#init.stateFile.sync().catch(() => {});',
    seeds: 200,
  },
];
