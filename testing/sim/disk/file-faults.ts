/** What goes wrong with the files of snapshots. It stops only a node that installs one. */
export type FileFault = 'write-fails' | 'sync-fails';

/** The fault that awaits one of the next changes of files. */
export class FileFaults {
  #next: FileFault | null = null;
  #goodChanges = 0;
  #times = 1;
  #count = 0;
  /** Reads after the planned fault until one of them fails; 0 for none. */
  #readsLeft = 0;

  /** How many changes have failed so far. */
  get count(): number {
    return this.#count;
  }

  /** Injects `fault` into `times` changes, after `after` of its kind; `null` cancels. */
  plan(fault: FileFault | null, after = 0, times = 1): void {
    this.#times = times;
    this.#next = fault;
    this.#goodChanges = after;
    this.#readsLeft = 0;
  }

  /** After the planned fault, the `nth` listing of a directory or opening of a file fails, too. */
  failRead(nth: number): void {
    this.#readsLeft = nth;
  }

  /** Throws if the current listing or opening fails. */
  mayRead(): void {
    if (this.#readsLeft === 0 || this.#next !== null) return;
    this.#readsLeft -= 1;
    if (this.#readsLeft > 0) return;
    this.#count += 1;
    throw new Error('EIO: i/o error, read');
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
