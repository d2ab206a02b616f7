import type { Profile } from '../../testing/sim/world/profile.ts';
import type { Mutant } from './mutant.ts';

/** Nodes with the recommended store and small files, which are often reused. */
const SMALL_FILES: Partial<Profile> = { segmentBytes: 2_000 };
/** The same, where heads of the log are deleted all the time. */
const COMPACTED: Partial<Profile> = {
  ...SMALL_FILES,
  trailingLogs: 0,
  snapshotThreshold: 1,
  snapshotIntervalMs: 50,
  workEveryMs: 10,
};

/** Followers write many entries at once into files that are larger than what is zeroed ahead. */
const LONG_WRITES: Partial<Profile> = {
  segmentBytes: 16_000,
  nodes: 3,
  memberChanges: false,
  paddingBytes: 1000,
  proposalsPerSecond: 100,
};
/** Power failures that are rare enough for a cluster to write between them. */
const POWER_LOSSES = { faults: ['power-loss'], faultEveryMs: 300 } as const;

/** Bugs in the store that keeps entries in files. */
export const brokenSegments: readonly Mutant[] = [
  {
    name: 'stored-counts-as-committed',
    title: 'a server that restarts applies all its entries, whether a majority has them or not',
    file: 'store/staged-commit-index.ts',
    find: 'Math.min(this.#index, logs.at(-1)?.index ?? this.#index)',
    replace: 'logs.at(-1)?.index ?? this.#index',
    run: { profile: { ...SMALL_FILES, batchApplyCh: true } },
    seeds: 100,
  },
  {
    name: 'entries-answered-before-the-sync',
    title: 'entries are acknowledged while their write is under way',
    file: 'store/wal/segment.ts',
    find: '    await this.#file.write(bytes, this.#end);',
    replace: '    this.#file.write(bytes.slice(), this.#end).catch(() => {});',
    run: { profile: SMALL_FILES },
    seeds: 100,
  },
  {
    name: 'one-seed-for-all-files',
    title: 'frames from an earlier use of a file are valid',
    file: 'store/wal/segment-frame.ts',
    find: '  return crc32(utf8(name));',
    replace: '  return crc32(utf8(name.slice(0, 7)));',
    run: { ...POWER_LOSSES, profile: { ...COMPACTED, ...LONG_WRITES } },
    seeds: 200,
  },
  {
    name: 'list-written-late',
    title: 'a new list of files is used before it is durable',
    file: 'store/wal/segment-log.ts',
    find: '    await this.#options.list.write(utf8(JSON.stringify(list)));',
    replace: '    this.#options.list.write(utf8(JSON.stringify(list))).catch(() => {});',
    run: { profile: SMALL_FILES },
    seeds: 100,
  },
  {
    name: 'segment-name-not-synced',
    title: 'a file is listed before its name is durable',
    file: 'store/wal/segment-log.ts',
    find: '    await files.syncDirectory(directory);\n',
    replace: '',
    run: { profile: SMALL_FILES },
    seeds: 100,
  },
  {
    name: 'files-deleted-before-the-list',
    title: 'files at the head are deleted before the list drops them',
    file: 'store/wal/segment-log.ts',
    find: '    await this.#options.list.write(utf8(JSON.stringify(list)));',
    replace:
      '    for (const { segment } of this.#ranges) {\n' +
      '      if (ranges.some((range) => range.segment === segment)) continue;\n' +
      '      await this.#options.files.remove(segment.path);\n' +
      '    }\n' +
      '    await this.#options.list.write(utf8(JSON.stringify(list)));',
    run: { profile: COMPACTED },
    seeds: 200,
  },
  {
    name: 'offset-of-the-next-frame',
    title: 'the saved offset of an entry is that of the frame behind it',
    file: 'store/wal/segment.ts',
    find: '    this.#offsets.add(first.index, this.#end);\n    this.#end = end;\n',
    replace: '    this.#end = end;\n    this.#offsets.add(first.index, this.#end);\n',
    run: { profile: SMALL_FILES },
    seeds: 100,
  },
  {
    name: 'torn-frame-recovered',
    title: 'after a power failure the entries of a torn frame count',
    file: 'store/wal/segment-frame.ts',
    find: 'frame === null ? 0 : entriesBeforeDamage(frame, seed);',
    replace: 'frame === null ? 0 : null;',
    run: { ...POWER_LOSSES, profile: LONG_WRITES },
    seeds: 200,
  },
  {
    name: 'tail-replaced-in-its-file',
    title: 'a new tail is written into the file that has the old one',
    file: 'store/wal/segment-log.ts',
    find: '    await this.#begin(kept, logs, commitIndex);\n  }',
    replace:
      '    await this.#keep(kept, this.#open);\n    await this.append(logs, commitIndex);\n  }',
    run: { profile: SMALL_FILES },
    seeds: 200,
  },
  {
    name: 'configurations-not-tracked',
    title: 'a server that restarts knows only configurations that began a file of the log',
    file: 'store/wal/segment-log.ts',
    find: '    for (const index of trackedIn(logs)) newest.tracked.push(index);\n',
    replace: '',
    run: { profile: SMALL_FILES },
    seeds: 100,
  },
  {
    name: 'found-entries-not-synced',
    title: 'entries that a killed process left without a sync are built upon',
    rule: 5,
    file: 'store/wal/segment.ts',
    find: 'if (start < end) await',
    replace: 'if (start < 0) await',
    run: { faults: ['kill-then-power-loss', 'isolate'], profile: SMALL_FILES },
    seeds: 200,
  },
  {
    name: 'found-list-not-synced',
    title: 'files are deleted by a list that a killed process left without a sync',
    rule: 5,
    file: 'store/wal/segment-log.ts',
    find: '    if (stored !== null) await this.#keep(ranges, null);',
    replace: '    if (list.at(-1)?.[2] === 0) await this.#keep(ranges, null);',
    run: { faults: ['kill-then-power-loss', 'isolate'], profile: COMPACTED },
    seeds: 400,
  },
];
