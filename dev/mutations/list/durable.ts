import type { Mutant } from '../mutant.ts';

/** One mutant for each safety invariant of durable state machines. */
export const durableMutants: readonly Mutant[] = [
  {
    name: 'last-command-applied-again',
    // Breaks invariant 21: write the position and data together
    title: "startup reapplies the database's last command",
    file: 'raft/durable/database-fsm.ts',
    find: 'log.index > database.index',
    replace: 'log.index >= database.index',
    search: 'raft',
    test: 'raft/test/durable/position.test.ts',
  },
  {
    name: 'checkpoint-before-sync-ends',
    // Breaks invariant 22: sync the database before a checkpoint
    title: 'a checkpoint is stored before the database has finished syncing',
    file: 'raft/runtime/snapshot/durable-state.ts',
    find: 'await this.#runSerially(used, (database) => database.sync()).catch(stopNode);',
    replace: 'this.#runSerially(used, (database) => database.sync()).catch(fail);',
    search: 'raft',
    test: 'raft/test/durable/position.test.ts',
  },
  {
    name: 'old-database-accepted',
    // Breaks invariant 23: validate the position at startup
    title: 'a node starts with a database that is behind its checkpoint',
    file: 'raft/runtime/startup/start-databases.ts',
    find: 'if (position === expected) return;',
    replace: 'if (index <= indexOf(expected)) return;',
    search: 'raft',
    test: 'raft/test/durable/position.test.ts',
  },
  {
    name: 'position-not-committed',
    // Breaks invariant 24: never let the database get ahead of the log
    title: 'after a restart, an older snapshot overwrites the database',
    file: 'raft/runtime/startup/startup.ts',
    find: 'durable?.index ?? 0',
    replace: '0',
    search: 'raft',
    test: 'raft/test/durable/position.test.ts',
  },
  {
    name: 'start-does-not-swap',
    // Breaks invariant 25: store a snapshot before swapping it in
    title: 'after a crash before the swap, the stale database stays in use',
    file: 'raft/runtime/startup/start-databases.ts',
    find: 'await this.#durable.swap(snapshot);',
    replace: 'await this.#durable.databases[0].open();',
    search: 'raft',
    test: 'raft/test/durable/installing.slow.test.ts',
  },
  {
    name: 'swap-keeps-higher-index',
    // Breaks invariant 26: ignore the position inside a backup
    title: 'after a swap to a lower index, commands are skipped',
    file: 'raft/durable/database.ts',
    find: 'this.#index = indexOf(position);',
    replace: 'this.#index = Math.max(this.#index, indexOf(position));',
    search: 'raft',
    test: 'raft/test/durable/installing.slow.test.ts',
  },
  {
    name: 'snapshot-during-replay',
    // Breaks invariant 27: take a full snapshot at a single index
    title: "a full snapshot taken during replay gets an index lower than the database's",
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: '() => this.#context.durable?.index ?? 0',
    replace: '() => 0',
    search: 'raft',
    test: 'raft/test/durable/full-snapshots.slow.test.ts',
  },
  {
    name: 'passes-not-compared',
    // Breaks invariant 28: send exactly the announced size
    title: 'a full snapshot is sent even though its checksum differs from the sizing pass',
    file: 'raft/runtime/snapshot/full-snapshots.ts',
    find: ' || digest.checksum !== counted.checksum',
    replace: '',
    search: 'raft',
    test: 'raft/test/durable/full-snapshots.slow.test.ts',
  },
  {
    name: 'unread-snapshot-stays-open',
    // Breaks invariant 29: release every read transaction
    title: 'an unread snapshot keeps its read transaction open forever',
    file: 'raft/runtime/snapshot/full-snapshots.ts',
    find: 'let idle = startTimer();',
    replace: 'let idle = null;',
    search: 'raft',
    test: 'raft/test/durable/full-snapshots.slow.test.ts',
  },
  {
    name: 'checkpoint-restored',
    // Breaks invariant 30: never use a checkpoint as a full snapshot
    title: 'restore() treats a checkpoint as an empty state',
    file: 'raft/durable/checkpoint-format.ts',
    find: 'if (positions === null) return yield* rest;',
    replace: 'return yield* rest;',
    search: 'raft',
    test: 'raft/test/durable/checkpoints.test.ts',
  },
];
