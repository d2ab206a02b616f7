import type { Mutant } from './mutant.ts';

/** Bugs of the log store that were planted without knowledge of the simulator. */
export const brokenUnseenStore: readonly Mutant[] = [
  {
    name: 'padding-keeps-old-buffer-bytes',
    title: 'a reused write buffer leaves old bytes in the padding of a frame',
    file: 'store/wal/segment-frame.ts',
    find: 'into.fill(0, end);',
    replace: 'into.fill(0, end, end + KEY_BYTES);',
    seeds: 200,
  },
  {
    name: 'recycled-file-keeps-seed',
    title: 'frames from the earlier use of a recycled file pass as valid after a crash',
    file: 'store/wal/segment.ts',
    find: 'this.#seed = seedOf(name);',
    replace: "this.#seed = seedOf(name.slice(name.lastIndexOf('-') + 1));",
    seeds: 200,
  },
  {
    name: 'recycled-rename-not-synced',
    title: 'the rename of a recycled segment is not made durable before the list names it',
    file: 'store/wal/segment-log.ts',
    find: 'await files.syncDirectory(directory);',
    replace: 'if (spare === null) await files.syncDirectory(directory);',
    seeds: 200,
  },
  {
    name: 'large-entries-alias-read-window',
    title: 'large entries are overwritten when a read fills its window a second time',
    file: 'store/wal/segment.ts',
    find: 'const log = decodeRecord(index, record, this.#seed, sliceOf);',
    replace:
      'const take = record.length > PAGE_BYTES ? undefined : sliceOf;\n' +
      '        const log = decodeRecord(index, record, this.#seed, take);',
    seeds: 200,
  },
  {
    name: 'truncation-keeps-empty-segment',
    title: 'truncating at the first entry of a segment leaves an empty range in the list',
    file: 'store/wal/segment-log.ts',
    find: '.filter(({ first }) => first < from)',
    replace: '.filter(({ first }) => first <= from)',
    seeds: 200,
  },
  {
    name: 'recovery-rewrites-from-index',
    title: 'recovery takes an index for an offset and leaves the last frame unsynced',
    file: 'store/wal/segment.ts',
    find: 'const start = frames.at(-1)?.[1] ?? end;',
    replace: 'const [start = end] = frames.at(-1) ?? [];',
    seeds: 200,
  },
  {
    name: 'truncated-tracked-indexes-survive',
    title: 'indexes of truncated configurations and leader entries are still reported',
    file: 'store/wal/segment-log.ts',
    find:
      'this.#ranges.flatMap(({ tracked, first, last }) =>\n' +
      '      tracked.filter((index) => index >= first && index <= last),',
    replace:
      'this.#ranges.flatMap(({ tracked, first }) =>\n' +
      '      tracked.filter((index) => index >= first),',
    seeds: 200,
  },
  {
    name: 'sealed-list-not-rewritten-at-start',
    title: 'a start trusts an unsynced list of sealed segments and deletes files by it',
    file: 'store/wal/segment-log.ts',
    find: 'if (stored !== null) await this.#keep(ranges, null);',
    replace: 'if (list.some(([, , last]) => last === 0)) await this.#keep(ranges, null);',
    seeds: 200,
  },
];
