/** What goes wrong with the files of snapshots; the node goes on, without the snapshot. */
export type FileFault = 'write-fails' | 'sync-fails';

/** The fault that awaits one of the next changes of files. */
export class FileFaults {
  #next: FileFault | null = null;
  #goodChanges = 0;
  #times = 1;
  #count = 0;
  #breaksListing = false;

  /** How many changes have failed so far. */
  get count(): number {
    return this.#count;
  }

  /** Injects `fault` into `times` changes, after `after` of its kind; `null` cancels. */
  plan(fault: FileFault | null, after = 0, times = 1): void {
    this.#times = times;
    this.#next = fault;
    this.#goodChanges = after;
    this.#breaksListing = false;
  }

  /** After the planned fault, the next listing of a directory fails, too. */
  breakListing(): void {
    this.#breaksListing = true;
  }

  /** True when the current listing of a directory fails. */
  failsListing(): boolean {
    if (!this.#breaksListing || this.#next !== null) return false;
    this.#breaksListing = false;
    this.#count += 1;
    return true;
  }

  /** True when `fault` is injected into the current change. */
  meets(fault: FileFault): boolean {
    if (this.#next !== fault) return false;
    this.#goodChanges -= 1;
    if (this.#goodChanges >= 0) return false;
    this.#times -= 1;
    if (this.#times === 0) this.#next = null;
    this.#count += 1;
    return true;
  }
}
