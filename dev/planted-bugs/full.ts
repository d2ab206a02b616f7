import type { Mutant } from './mutant.ts';

/** Bugs in what happens when something is full. Runs draw their limits as in every hunt. */
export const brokenWhenFull: readonly Mutant[] = [
  {
    name: 'memory-forgets-what-no-disk-has',
    title: 'entries leave the memory before they are on the disk',
    file: 'raft/runtime/log/entries.ts',
    find: 'if (this.#firstIndex > durableIndex) return;',
    replace: 'if (this.#firstIndex > durableIndex + 1000) return;',
    seeds: 200,
  },
  {
    name: 'full-batch-loses-one',
    title: 'a proposal that no longer fits into a batch is forgotten',
    file: 'raft/runtime/main-lane/main-lane.ts',
    find: 'if (bytes >= batchBytes) break;',
    replace: 'if (bytes >= batchBytes && this.#proposals.dequeue() !== undefined) break;',
    seeds: 200,
  },
  {
    name: 'full-buffer-loses-the-rest',
    title: 'what no longer fits into the buffer of a snapshot is not written',
    file: 'snapshot/file/file-snapshot-sink.ts',
    find: 'if (part.length === room) await this.#flush();',
    replace: 'if (part.length === room) await this.#flush().then(() => (taken = chunk.length));',
    seeds: 200,
  },
];
