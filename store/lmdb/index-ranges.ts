/** Sets of log indexes, as lists of ranges in ascending order that neither overlap nor touch. */

/** The indexes from `first` to `last`, inclusive. Empty if `first` is greater than `last`. */
export interface IndexRange {
  readonly first: number;
  readonly last: number;
}

/** Returns the range that contains `index`, if there is one. */
export function rangeOf(ranges: readonly IndexRange[], index: number): IndexRange | undefined {
  for (const range of ranges) {
    if (index <= range.last) return index >= range.first ? range : undefined;
  }
  return undefined;
}

export function includes(ranges: readonly IndexRange[], index: number): boolean {
  return rangeOf(ranges, index) !== undefined;
}

/** Adds indexes to the end of a list that is being built. */
export function pushRange(ranges: IndexRange[], first: number, last: number): void {
  const previous = ranges.at(-1);
  if (previous?.last === first - 1) ranges[ranges.length - 1] = { first: previous.first, last };
  else ranges.push({ first, last });
}

/** Merges two sets that have no index in common. */
export function union(some: readonly IndexRange[], others: readonly IndexRange[]): IndexRange[] {
  const ranges: IndexRange[] = [];
  for (const { first, last } of [...some, ...others].sort((a, b) => a.first - b.first)) {
    pushRange(ranges, first, last);
  }
  return ranges;
}

/** Returns the parts of `ranges` that are inside `bounds`. */
export function intersect(ranges: readonly IndexRange[], bounds: IndexRange): IndexRange[] {
  const parts: IndexRange[] = [];
  for (const range of ranges) {
    const first = Math.max(range.first, bounds.first);
    const last = Math.min(range.last, bounds.last);
    if (first <= last) parts.push({ first, last });
  }
  return parts;
}

/**
 * Returns the parts of `ranges` that are outside `removed`. If nothing is removed, returns the same
 * array.
 */
export function subtract(
  ranges: readonly IndexRange[],
  removed: IndexRange,
): readonly IndexRange[] {
  if (intersect(ranges, removed).length === 0) return ranges;
  return [
    ...intersect(ranges, { first: 1, last: removed.first - 1 }),
    ...intersect(ranges, { first: removed.last + 1, last: Number.MAX_SAFE_INTEGER }),
  ];
}
