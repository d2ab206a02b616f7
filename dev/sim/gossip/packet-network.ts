import { type Random, randomInteger } from '../../../internal/random.ts';

/** The shortest and the longest time that a packet travels, in milliseconds. */
const LATENCY_MS = { min: 1, max: 5 };

/** Which packets arrive, and when. */
export class PacketNetwork {
  readonly #random: Random;
  /** The share of packets that are lost. */
  loss = 0;
  /** Milliseconds by which each packet may arrive later than usual. */
  jitterMs = 0;
  /** Whether UDP is filtered. */
  dropsPackets = false;
  readonly #cuts = new Set<string>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Drops everything from one member to another; the other direction works. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from}>${to}`);
  }

  /** Drops everything between two groups, in both directions. */
  split(left: readonly string[], right: readonly string[]): void {
    for (const a of left) {
      for (const b of right) {
        this.cut(a, b);
        this.cut(b, a);
      }
    }
  }

  heal(): void {
    this.#cuts.clear();
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(`${from}>${to}`);
  }

  /** Milliseconds until a packet arrives; `null` if it never does. */
  packetDelayMs(from: string, to: string): number | null {
    if (this.dropsPackets || this.isCut(from, to) || this.#random.next() < this.loss) return null;
    return this.latencyMs() + this.#random.next() * this.jitterMs;
  }

  latencyMs(): number {
    return randomInteger(this.#random, LATENCY_MS.min, LATENCY_MS.max);
  }
}
