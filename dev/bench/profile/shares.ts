/** The parts of V8 that find and free garbage. */
const COLLECTOR = new RegExp(
  'Scaveng|Mark(ing|Compact)|Sweep|Evacuat|BodyDescriptor|IterateObjectCache|heap::base|Heap::|' +
    'RememberedSet|Worklist|SizeFromMap|GlobalHandles::|Visitor',
);

/** A line of the report counts for the first activity that matches it. */
const PATTERNS: readonly (readonly [activity: string, pattern: RegExp])[] = [
  ['idle', /\tswapper\s.*(halt|idle)/],
  ['kernel', /\[k\]/],
  ['compiler', /::(compiler|baseline|interpreter|maglev)::|Parser|Zone/],
  ['garbage collection', COLLECTOR],
  ['allocation', /alloc|_free|cfree|unlink_chunk|BackingStore|memset/],
  ['copying', /memmove|memcpy/],
  ['CRC-32', /crc32|crc_fold/i],
  ['JavaScript and the rest', /./],
];

/** What a processor may be doing. */
export const ACTIVITIES = PATTERNS.map(([activity]) => activity);

/**
 * The share of the samples, from 0 to 1, for each of {@link ACTIVITIES}.
 *
 * @param report lines of `perf report` with tabs between samples, command, file and function
 */
export function sharesOf(report: string): number[] {
  const counts = PATTERNS.map(() => 0);
  for (const line of report.split('\n')) {
    const samples = Number.parseInt(line, 10);
    if (Number.isNaN(samples)) continue;
    const at = PATTERNS.findIndex(([, pattern]) => pattern.test(line));
    counts[at] = (counts[at] ?? 0) + samples;
  }
  const total = counts.reduce((sum, count) => sum + count);
  return counts.map((count) => count / total);
}
