import type { Mutant } from '../mutant.ts';

/** Mutants in how the log is written and recovered. */
export const storeMutants: readonly Mutant[] = [
  {
    name: 'failed-write-ignored',
    // Breaks invariant 1: stop at the first failed write
    title: 'a server continues after a failed write',
    file: 'raft/runtime/log/store-writer.ts',
    find: 'this.close(error);\n    job?.done.reject(error);',
    replace: 'return job?.done.resolve();',
    search: 'raft',
    test: 'raft/runtime/log/store-writer.test.ts',
  },
  {
    name: 'append-before-truncation',
    // Breaks invariant 3: replace conflicting entries in one operation
    title: 'new entries are written before the old tail is truncated',
    file: 'raft/runtime/log/store-writer.ts',
    find: 'await this.#deleteTail(from);\n        await logs.storeLogs(entries);',
    replace: 'await logs.storeLogs(entries);\nawait this.#deleteTail(from);',
    search: 'raft',
    test: 'raft/runtime/log/store-writer.test.ts',
  },
  {
    name: 'start-without-sync',
    // Breaks invariant 5: sync the stores at startup
    title: 'a server relies on unsynced data after a crash',
    file: 'raft/runtime/startup/startup.ts',
    find: 'await syncStores(sources, currentTerm, lastLog);',
    replace: '',
    search: 'raft',
    test: 'raft/runtime/startup/startup-sync.test.ts',
  },
  {
    name: 'shutdown-does-not-wait',
    // Breaks invariant 19: wait for the last write at shutdown
    title: 'shutdown completes while a write is in flight',
    file: 'raft/runtime/shutdown.ts',
    find: 'await end;',
    replace: '',
    search: 'raft',
    test: 'raft/runtime/node-runner.slow.test.ts',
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
    name: 'corruption-as-torn-write',
    title: 'a corrupt multi-sector frame is mistaken for the end of the log',
    file: 'store/wal/segment-frame.ts',
    find: 'seed) === null) continue;',
    replace: 'seed) === null) break;',
    search: 'raft',
    test: 'store/wal/segment-frame.test.ts',
  },
  {
    name: 'truncation-as-torn-write',
    title: 'the loss of acknowledged entries is mistaken for a torn write',
    file: 'store/wal/manifest.ts',
    find: 'found.last >= acknowledged.last',
    replace: 'found.last >= 0',
    search: 'raft',
    test: 'store/watermark.test.ts',
  },
];
