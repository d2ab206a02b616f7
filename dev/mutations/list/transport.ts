import type { Mutant } from '../mutant.ts';

/** Mutants between a server and its peers. */
export const transportMutants: readonly Mutant[] = [
  {
    name: 'shared-receive-buffer',
    title: 'two connections share a buffer for partial messages',
    file: 'internal/memory/block-pool.ts',
    find: 'get(sizeBytes)?.pop();',
    replace: 'get(sizeBytes)?.at(-1);',
    search: 'raft',
    test: 'transport/network/receive-buffer.test.ts',
  },
  {
    name: 'entries-of-another-follower',
    title: "a follower receives another follower's request if the entry counts match",
    file: 'transport/network/wire.ts',
    find: '!== cached.entries.length) return false;',
    replace: '=== cached.entries.length) return true;',
    search: 'raft',
    test: 'transport/network/wire.test.ts',
  },
  {
    name: 'part-of-a-snapshot-installed',
    title: 'a partial snapshot is installed after its connection closes',
    file: 'raft/runtime/snapshot/chunk-pump.ts',
    find: 'if (bytes < size) throw',
    replace: 'if (bytes === 0 && size > 0) throw',
    search: 'raft',
    test: 'raft/runtime/snapshot/snapshot-receiver.test.ts',
  },
];
