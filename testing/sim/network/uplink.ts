import type { Scheduler } from '../world/scheduler.ts';

/** The longest that one connection occupies an uplink before the next one has its turn. */
const TURN_MS = 25;

/** The sending side of a connection. */
export interface Flow {
  /** The bytes that are waiting for the uplink. */
  readonly unsentBytes: number;
  /** Called when the uplink has carried the next `bytes` bytes. */
  transmit(bytes: number): void;
}

/** A server's outbound bandwidth. Connections with data to send take turns, so they share it. */
export class Uplink {
  /** The bandwidth, which may be changed at any time and may be infinite. */
  bytesPerMs: number;
  readonly #scheduler: Scheduler;
  /** The flows in the order of their turns. The first one is transmitting. */
  readonly #flows = new Set<Flow>();

  constructor(scheduler: Scheduler, bytesPerMs: number) {
    this.#scheduler = scheduler;
    this.bytesPerMs = bytesPerMs;
  }

  /** Gives a flow turns until it has nothing left to send. */
  enqueue(flow: Flow): void {
    const wasIdle = this.#flows.size === 0;
    this.#flows.add(flow);
    if (wasIdle) this.#startTurn();
  }

  #startTurn(): void {
    const [flow] = this.#flows;
    if (flow === undefined) return;
    const bytes = Math.min(flow.unsentBytes, Math.ceil(TURN_MS * this.bytesPerMs));
    this.#scheduler.schedule(bytes / this.bytesPerMs, () => {
      flow.transmit(bytes);
      this.#flows.delete(flow);
      if (flow.unsentBytes > 0) this.#flows.add(flow);
      this.#startTurn();
    });
  }
}
