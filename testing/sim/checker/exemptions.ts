/** A reason to skip a check, or to accept its failure. See docs/maintainers/testing.md. */
export type Exemption =
  | 'blocking-restore'
  | 'diverged-server'
  | 'installing-snapshot'
  | 'interrupted-join'
  | 'interrupted-restore'
  | 'no-cluster-id'
  | 'old-cluster-id'
  | 'quorum-lost'
  | 'restore-too-early'
  | 'silent-after-last-byte'
  | 'stalled-install'
  | 'target-lost'
  | 'target-not-voter'
  | 'unreadable-sink';

/** Counts the exemptions of a run or a search, to reveal a check that is rarely enforced. */
export class ExemptionCounts {
  readonly #counts = new Map<Exemption, number>();

  /** Records that a check used an exemption. */
  add(name: Exemption, count = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }

  /** Adds the counts of another run. */
  addAll(other: ExemptionCounts): void {
    for (const [name, count] of other.#counts) this.add(name, count);
  }

  /** Lists the exemptions that were used, in alphabetical order. */
  describe(): string {
    const counts = Array.from(this.#counts, ([name, count]) => `${name} ${count}`);
    return `exemptions: ${counts.sort().join(', ') || 'none'}`;
  }
}
