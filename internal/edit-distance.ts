/** The letters to insert, delete or replace that turn one name into the other; case is ignored. */
export function editDistance(one: string, other: string): number {
  const from = one.toLowerCase();
  const to = other.toLowerCase();
  let previous = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let row = 1; row <= from.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= to.length; column += 1) {
      const replaced = from[row - 1] === to[column - 1] ? 0 : 1;
      const costs = [
        (previous[column] ?? 0) + 1,
        (current[column - 1] ?? 0) + 1,
        (previous[column - 1] ?? 0) + replaced,
      ];
      current.push(Math.min(...costs));
    }
    previous = current;
  }
  return previous[to.length] ?? 0;
}

/** A key with at most this many wrong letters counts as misspelled. */
const MAX_WRONG_LETTERS = 2;

/**
 * The first key of `given` that is almost one of `known`, and so would silently leave a default in
 * force: "trailinglogs, did you mean trailingLogs?". Other keys are ignored.
 */
export function findMisspelled(given: object, known: readonly string[]): string | null {
  for (const key of Object.keys(given)) {
    if (known.includes(key)) continue;
    const meant = known.find((one) => editDistance(key, one) <= MAX_WRONG_LETTERS);
    if (meant !== undefined) return `${key}, did you mean ${meant}?`;
  }
  return null;
}
