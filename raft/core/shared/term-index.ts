import { assert } from '../../../internal/assert.ts';

/** A range of consecutive entries with the same term. */
export interface TermRun {
  first: number;
  last: number;
  term: number;
}

/**
 * A run-length encoded, in-memory index of entry terms, so that term lookups never wait for disk.
 *
 *     index   1  2  3  4  5  6        9  10
 *     term    1  1  2  2  2  4        5  5
 *     runs   [1–2:1][3–5:2][6–6:4]   [9–10:5]      a user restore leaves a gap
 *
 * Invariant: runs are sorted, do not overlap, and neighboring runs without a gap differ in term.
 */
export class TermIndex {
  readonly #runs: TermRun[];
  #lastIndex = 0;
  /** The entry before the first one, if it is known. */
  #before = { index: 0, term: 0 };

  constructor(runs: readonly Readonly<TermRun>[] = []) {
    this.#runs = [];
    for (const run of runs) {
      assert(run.first <= run.last, `a run of terms must not be empty: ${JSON.stringify(run)}`);
      const before = this.#runs.at(-1);
      assert(
        before === undefined || before.last < run.first,
        `runs of terms must be sorted: ${JSON.stringify([before, run])}`,
      );
      this.#extend(run.first, run.last, run.term);
    }
  }

  /** Index of the last entry, 0 when there is none. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Index of the first entry, 0 when there is none. */
  get firstIndex(): number {
    return this.#runs[0]?.first ?? 0;
  }

  /** Index of the first entry after the last gap, or `firstIndex` if there is no gap. */
  get firstContiguousIndex(): number {
    const runs = this.#runs;
    return runs.findLast((run, at) => runs[at - 1]?.last !== run.first - 1)?.first ?? 0;
  }

  /** Term of the last entry, 0 when there is none. */
  get lastTerm(): number {
    return this.#runs.at(-1)?.term ?? 0;
  }

  /** The runs, oldest first. */
  get runs(): readonly Readonly<TermRun>[] {
    return this.#runs;
  }

  /** The term of the entry at `index`, undefined when the log has no such entry. */
  termAt(index: number): number | undefined {
    const newest = this.#runs.at(-1);
    if (newest === undefined || index > newest.last) return undefined;
    if (index >= newest.first) return newest.term;
    let low = 0;
    let high = this.#runs.length - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      const run = this.#runs[middle];
      if (run === undefined) return undefined;
      if (index < run.first) high = middle - 1;
      else if (index > run.last) low = middle + 1;
      else return run.term;
    }
    return undefined;
  }

  /** Keeps an entry's term if the log begins right after that entry. */
  recordTermBefore(index: number, term: number): void {
    if (index + 1 === this.firstIndex) this.#before = { index, term };
  }

  /** The term of the entry before the first one, if `index` is the first and the term is known. */
  termBefore(index: number): number | undefined {
    return index - 1 === this.#before.index ? this.#before.term : undefined;
  }

  /** Adds entries `first` to `last` of one term at the end. */
  append(first: number, last: number, term: number): void {
    const { lastIndex: before, lastTerm } = this;
    assert(
      first > before && last >= first && term >= lastTerm,
      () => `entries ${first}..${last} of term ${term} must follow ${before} of term ${lastTerm}`,
    );
    this.#extend(first, last, term);
  }

  /** Removes the entry at `from` and all later ones. */
  truncateFrom(from: number): void {
    if (from <= this.firstIndex) this.#before = { index: 0, term: 0 };
    for (let run = this.#runs.at(-1); run && run.last >= from; run = this.#runs.at(-1)) {
      if (run.first < from) run.last = from - 1;
      else this.#runs.pop();
    }
    this.#lastIndex = this.#runs.at(-1)?.last ?? 0;
  }

  /** Removes the entries up to and including `upTo`. */
  compactUpTo(upTo: number): void {
    let dropped = 0;
    while (dropped < this.#runs.length) {
      const run = this.#runs[dropped];
      if (run === undefined || run.last > upTo) break;
      dropped += 1;
    }
    this.#runs.splice(0, dropped);
    const oldest = this.#runs[0];
    if (oldest === undefined) this.#lastIndex = 0;
    else oldest.first = Math.max(oldest.first, upTo + 1);
  }

  #extend(first: number, last: number, term: number): void {
    this.#lastIndex = last;
    const newest = this.#runs.at(-1);
    if (newest !== undefined && newest.last + 1 === first && newest.term === term) {
      newest.last = last;
    } else {
      this.#runs.push({ first, last, term });
    }
  }
}
