/** Delays messages, in order, until it is opened. */
export class MessageGate {
  #kept: (() => void)[] | null = [];

  /** True when it keeps nothing any more. */
  get isOpen(): boolean {
    return this.#kept === null;
  }

  /** Something arrives, now or when the gate is opened. */
  pass(arrive: () => void): void {
    if (this.#kept === null) arrive();
    else this.#kept.push(arrive);
  }

  /** Lets everything arrive that was kept. */
  open(): void {
    const kept = this.#kept ?? [];
    this.#kept = null;
    for (const arrive of kept) arrive();
  }
}

/** The gate where nothing is held back. */
export const OPEN = new MessageGate();
OPEN.open();
