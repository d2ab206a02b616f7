import type { Mutant } from './mutant.ts';

/** Later bugs of the same kind as those in `unseen.ts`. */
export const brokenLater: readonly Mutant[] = [
  {
    name: 'half-elects-a-leader',
    title: 'half of an even number of voters is a quorum for elections and reads',
    file: 'raft/configuration.ts',
    find: 'return Math.floor(votersOf(configuration).length / 2) + 1;',
    replace: 'return Math.ceil(votersOf(configuration).length / 2);',
    seeds: 200,
  },
  {
    name: 'wiped-server-still-counts',
    title: 'what a server had acknowledged before its disk was erased counts for a majority',
    file: 'raft/core/admit/lost-disk.ts',
    find: '  peer.leadership.commitment.forget(server.id);\n',
    replace: '',
    seeds: 200,
  },
  {
    name: 'read-waits-for-the-queue-only',
    title: 'a linear read does not wait until the state machine has applied its index',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: '    if (index <= this.#finished && !this.#isReplaced) return undefined;',
    replace: '    if (index <= this.#enqueued && !this.#isReplaced) return undefined;',
    seeds: 200,
  },
  {
    name: 'lost-commands-said-to-be-refused',
    title: 'commands in flight when leadership is lost are said to have had no effect',
    file: 'raft/runtime/main-lane/pending-replies.ts',
    find: 'for (const future of lost.reverse()) future?.lost(error);',
    replace: 'for (const future of lost.reverse()) future?.rejected(error);',
    seeds: 200,
  },
  {
    name: 'snapshot-during-a-batch',
    title: 'a snapshot is taken while the state machine applies',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'this.#tasks.push({ after, run, drop });',
    replace: 'void (after === 0 ? run() : this.#tasks.push({ after, run, drop }));',
    seeds: 200,
  },
  {
    name: 'second-restore-keeps-the-term-before',
    title: 'a snapshot that follows a restore has the term of what was applied before it',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: '        this.#lastTerm = term;',
    replace: '        this.#lastTerm ||= term;',
    seeds: 200,
  },
  {
    name: 'second-overwrite-reaches-the-snapshot',
    title: 'a value that is overwritten twice during a snapshot is wrong in it',
    file: 'snapshot/cow-map.ts',
    find: '    else if (!page.has(cell)) page.set(cell, { value });',
    replace: '    else page.set(cell, { value });',
    seeds: 200,
  },
  {
    name: 'signal-heard-once',
    title: 'a signal that was used for one call is not heard by the next',
    file: 'internal/abort.ts',
    find: "    signal.removeEventListener('abort', tell);\n" + '    listening.delete(signal);',
    replace: "    signal.removeEventListener('abort', tell);",
    seeds: 500,
  },
  {
    name: 'reads-see-an-uncommitted-restore',
    title: 'after a user restore linear reads return the new state before a majority has it',
    edits: [
      {
        file: 'raft/core/read/verify-leader.ts',
        find: 'Math.max(leadership.commitment.startIndex, node.snapshotIndex);',
        replace: 'leadership.commitment.startIndex;',
      },
      {
        file: 'raft/runtime/main-lane/linear-reader.ts',
        find: 'if (fsm.finishedIndex <= this.#context.node.commitIndex) return index;',
        replace: 'if (fsm.finishedIndex >= index) return index;',
      },
    ],
    run: {},
    seeds: 200,
  },
  {
    name: 'catch-up-forgotten-by-a-restart',
    title: 'a server that was empty forgets over a restart how far it has to catch up',
    edits: [
      {
        file: 'raft/core/node-state.ts',
        find: '    this.catchUpIndex = initial.catchUpIndex;',
        replace: '    this.catchUpIndex = initial.terms.lastIndex > 0 ? 0 : initial.catchUpIndex;',
      },
    ],
    run: {},
    seeds: 200,
  },
  {
    name: 'encoded-entries-known-by-index-and-term',
    title: 'a request is sent as that of another cluster in the process with the same entries',
    edits: [
      {
        file: 'transport/network/wire.ts',
        find: 'if (entries[i] !== sent.entries[i]) return false;',
        replace: 'if (entries[i]?.term !== sent.entries[i]?.term) return false;',
      },
      {
        file: 'transport/network/wire.ts',
        find:
          '    request.rpcHeader === sent.request.rpcHeader &&\n' +
          '    request.term === sent.request.term &&\n' +
          '    request.leader === sent.request.leader &&\n',
        replace: '',
      },
    ],
    run: {},
    seeds: 200,
  },
  {
    name: 'newest-snapshot-by-its-index',
    title: 'the newest snapshot is the one with the highest index, whatever its term',
    edits: [
      {
        file: 'snapshot/snapshot-name.ts',
        find:
          '  if (a.term !== b.term) return b.term - a.term;\n' +
          '  if (a.index !== b.index) return b.index - a.index;',
        replace:
          '  if (a.index !== b.index) return b.index - a.index;\n' +
          '  if (a.term !== b.term) return b.term - a.term;',
      },
    ],
    run: {},
    seeds: 200,
  },
  {
    name: 'restore-overtakes-the-queue',
    title: 'a restore does not wait for committed entries that the FSM has still to apply',
    edits: [
      {
        file: 'raft/runtime/fsm/fsm-loop.ts',
        find: '    return this.#task(after, async () => {',
        replace: '    return this.#task(0, async () => {',
      },
    ],
    run: {},
    seeds: 200,
  },
  {
    name: 'entries-written-before-their-term',
    title: 'entries of a newer term are written before that term is saved',
    edits: [
      {
        file: 'raft/core/effect.ts',
        find: "isDurable(effect) && effect.kind !== 'awaitDurable',",
        replace: "['append', 'replaceTail', 'dropLog'].includes(effect.kind),",
      },
    ],
    run: {},
    seeds: 200,
  },
  {
    name: 'configuration-settles-one-entry-late',
    title: 'a configuration counts as committed only when an entry behind it is',
    edits: [
      {
        file: 'raft/core/membership/configuration-entries.ts',
        find: '  if (configurations.latestIndex > node.commitIndex) return;',
        replace: '  if (configurations.latestIndex >= node.commitIndex) return;',
      },
    ],
    run: {},
    seeds: 200,
  },
];
