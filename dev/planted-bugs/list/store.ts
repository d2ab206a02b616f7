import type { PlantedBug } from '../planted-bug.ts';

/** Bugs in how the log is written and recovered. */
export const storeBugs: readonly PlantedBug[] = [
  {
    name: 'failed-write-ignored',
    title: 'a server goes on after a write has failed (rule 1)',
    file: 'raft/runtime/log/store-writer.ts',
    find: 'this.close(error);\n    job?.done.reject(error);',
    replace: 'return job?.done.resolve();',
    search: 'raft',
    test: 'raft/runtime/log/store-writer.test.ts',
  },
  {
    name: 'tail-overtakes-cut',
    title: 'new entries are written before the old tail is cut (rule 3)',
    file: 'raft/runtime/log/store-writer.ts',
    find: 'await this.#deleteTail(from);\n        await logs.storeLogs(entries);',
    replace: 'await logs.storeLogs(entries);\nawait this.#deleteTail(from);',
    search: 'raft',
    test: 'raft/runtime/log/store-writer.test.ts',
  },
  {
    name: 'start-without-sync',
    title: 'a server that was killed relies on what is not synced (rule 5)',
    file: 'raft/runtime/startup.ts',
    find: 'await syncEverything(sources, currentTerm, lastLog);',
    replace: '',
    search: 'raft',
    test: 'raft/runtime/startup-sync.test.ts',
  },
  {
    name: 'shutdown-does-not-wait',
    title: 'a shutdown ends while a write is under way (rule 19)',
    file: 'raft/runtime/shutdown.ts',
    find: 'await end;',
    replace: '',
    search: 'raft',
    test: 'raft/runtime/node-runner.test.ts',
  },
  {
    name: 'recycled-name-not-synced',
    title: 'a recycled segment is listed before its new name is durable',
    file: 'store/wal/segment-log.ts',
    find: 'await files.syncDirectory(directory);',
    replace: 'if (spare === null) await files.syncDirectory(directory);',
    search: 'raft',
    test: 'store/wal/segment-log.test.ts',
  },
  {
    name: 'damage-taken-for-torn-write',
    title: 'a damaged frame of several sectors is taken for the end of the log',
    file: 'store/wal/segment-frame.ts',
    find: 'seed) === null) continue;',
    replace: 'seed) === null) break;',
    search: 'raft',
    test: 'store/wal/segment-frame.test.ts',
  },
];
