/** A log entry that the node acknowledged. */
export interface AcknowledgedEntry {
  readonly index: number;
  readonly term: number;
  readonly text: string;
}

/** A write that must survive power loss once the node acknowledges it. */
export type Acknowledgment =
  /** Log entries. They replace the existing tail, starting at the first conflicting term. */
  | { readonly kind: 'entries'; readonly entries: readonly AcknowledgedEntry[] }
  /** A vote and its term. */
  | { readonly kind: 'vote'; readonly term: number; readonly candidate: string }
  /** A snapshot up to `index`. */
  | { readonly kind: 'snapshot'; readonly index: number }
  /** The end of a shrink, which must keep all earlier writes. */
  | { readonly kind: 'shrink' }
  /** Map writes 1 through `count`. */
  | { readonly kind: 'writes'; readonly count: number };

/** Tracks everything a node has acknowledged, plus the single in-flight request. */
export class Acknowledged {
  /** By index. */
  readonly entries = new Map<number, AcknowledgedEntry>();
  term = 0;
  /** The last vote, `null` before the first. */
  vote: { readonly term: number; readonly candidate: string } | null = null;
  snapshotIndex = 0;
  writes = 0;
  /** How many acknowledgments there were. */
  count = 0;
  #pending: Acknowledgment | null = null;

  setPending(ack: Acknowledgment): void {
    this.#pending = ack;
  }

  add(ack: Acknowledgment): void {
    this.#pending = null;
    this.count += 1;
    if (ack.kind === 'vote') {
      this.vote = ack;
      this.term = Math.max(this.term, ack.term);
    } else if (ack.kind === 'writes') {
      this.writes = ack.count;
    } else if (ack.kind === 'snapshot') {
      this.snapshotIndex = ack.index;
      this.entries.clear();
    } else if (ack.kind === 'entries') {
      const conflict = this.#firstConflict(ack.entries);
      for (const index of [...this.entries.keys()]) {
        if (index >= conflict) this.entries.delete(index);
      }
      for (const entry of ack.entries) {
        this.entries.set(entry.index, entry);
        this.term = Math.max(this.term, entry.term);
      }
    }
  }

  /** The first index that the in-flight request may have overwritten. */
  get replacedFrom(): number {
    if (this.#pending?.kind !== 'entries') return Number.POSITIVE_INFINITY;
    return this.#firstConflict(this.#pending.entries);
  }

  /** The entries in the in-flight request. */
  get pendingEntries(): readonly AcknowledgedEntry[] {
    return this.#pending?.kind === 'entries' ? this.#pending.entries : [];
  }

  #firstConflict(entries: readonly AcknowledgedEntry[]): number {
    const conflict = entries.find(({ index, term }) => {
      const known = this.entries.get(index);
      return known !== undefined && known.term !== term;
    });
    return conflict?.index ?? Number.POSITIVE_INFINITY;
  }
}
