import type { Mutant } from '../mutant.ts';

const test = 'dev/sim/durable/durable-nodes.slow.test.ts';

/** Mutants in durable state machines that only a precisely timed crash exposes. */
export const simulatedDatabaseMutants: readonly Mutant[] = [
  {
    name: 'checkpoint-without-sync',
    title: 'the log is compacted past transactions that a power loss can undo',
    file: 'raft/runtime/snapshot/durable-state.ts',
    find: 'database.sync()',
    replace: 'Promise.resolve()',
    search: 'raft',
    test,
  },
  {
    name: 'start-repeats-commands',
    title: 'startup reapplies commands that the database already contains',
    file: 'raft/durable/database-fsm.ts',
    find: ' && log.index > database.index',
    replace: '',
    search: 'raft',
    test,
  },
  {
    name: 'database-before-own-log',
    title: "a leader's database gets a command before the leader's log has it",
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'if (writing) return writing.then(() => this.#applyBatch(last));',
    replace: '',
    search: 'raft',
    test,
  },
  {
    name: 'swap-before-snapshot-is-kept',
    title: 'a database is replaced before its snapshot is in the store',
    file: 'raft/runtime/snapshot/replace-state.ts',
    find: '  await confirm?.();',
    replace:
      '  await confirm?.(); if (durable) return durable.swap({ id: sink.id(), index, term }).then(close);',
    search: 'raft',
    test,
  },
  {
    name: 'leader-sends-its-checkpoint',
    title: 'a follower gets the stored checkpoint in place of a full snapshot',
    file: 'raft/runtime/snapshot/snapshot-sender.ts',
    find: 'this.#full = full;',
    replace: 'this.#full = null;',
    search: 'raft',
    test,
  },
  {
    name: 'counted-snapshot-stays-open',
    title: 'the snapshot used for the sizing pass is not released',
    file: 'raft/runtime/snapshot/full-snapshots.ts',
    find: 'await release(snapshot.counted, this.#context);',
    replace: '',
    search: 'raft',
    test,
  },
];
