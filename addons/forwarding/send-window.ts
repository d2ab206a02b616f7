import { RaftError } from '../../internal/raft-error.ts';
import { RingBuffer } from '../../internal/ring-buffer.ts';

const MIB = 1024 * 1024;

/** The limits of a {@link SendWindow}. */
export interface WindowLimits {
  /** Commands that have been sent but not yet applied. */
  readonly inFlightCommands: number;
  /** The total size of in-flight commands. A single command may exceed it. */
  readonly inFlightBytes: number;
  /** Commands queued for sending. */
  readonly waitingCommands: number;
  /** The total size of queued commands. */
  readonly waitingBytes: number;
}

/** The limits outside the simulator. */
export const WINDOW_LIMITS: WindowLimits = Object.freeze({
  inFlightCommands: 1024,
  inFlightBytes: 4 * MIB,
  waitingCommands: 65_536,
  waitingBytes: 256 * MIB,
});

/** A command in a {@link SendWindow}. */
interface WindowItem {
  readonly sizeBytes: number;
  /** True once the caller has received an outcome. Such a command is never sent. */
  readonly isSettled: boolean;
}

/**
 * Queues commands for the leader, and releases only a limited number at a time. A failure can leave
 * those in doubt, but not the rest of a burst.
 */
export class SendWindow<Item extends WindowItem> {
  readonly #limits: WindowLimits;
  readonly #waiting = new RingBuffer<Item>();
  readonly #urgent = new RingBuffer<Item>();
  #waitingBytes = 0;
  #inFlight = 0;
  #inFlightBytes = 0;

  constructor(limits: WindowLimits) {
    this.#limits = limits;
  }

  /** True if no command is queued. */
  get isEmpty(): boolean {
    return this.#waiting.length === 0 && this.#urgent.length === 0;
  }

  /** The number of commands in flight. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** Returns the error for one more command if the queue is full, otherwise `null`. */
  overflowError(): RaftError | null {
    const { waitingCommands, waitingBytes } = this.#limits;
    if (this.#waiting.length < waitingCommands && this.#waitingBytes < waitingBytes) return null;
    const limit = `${waitingCommands} commands or ${waitingBytes} bytes`;
    const text = `the command queue is full (limit: ${limit}); retry later`;
    return new RaftError('ERR_RESOURCE_EXHAUSTED', text);
  }

  /** Queues a command. */
  push(item: Item): void {
    this.#waiting.push(item);
    this.#waitingBytes += item.sizeBytes;
  }

  /** Queues a command ahead of the ordinary ones. It does not count toward the queue's limit. */
  pushUrgent(item: Item): void {
    this.#urgent.push(item);
  }

  /**
   * Returns the next command if there is room for it. It is in flight until {@link finish}.
   *
   * @param exceeds true if an urgent command needs no room
   */
  take(exceeds = false): Item | undefined {
    const { inFlightCommands, inFlightBytes } = this.#limits;
    const isFull = this.#inFlight >= inFlightCommands || this.#inFlightBytes >= inFlightBytes;
    if (isFull && !exceeds) return undefined;
    let item: Item | undefined;
    do item = isFull ? this.#urgent.shift() : this.#shift();
    while (item?.isSettled === true);
    if (item === undefined) return undefined;
    this.#inFlight += 1;
    this.#inFlightBytes += item.sizeBytes;
    return item;
  }

  /** Frees the room of a command that {@link take} returned. */
  finish(item: Item): void {
    this.#inFlight -= 1;
    this.#inFlightBytes -= item.sizeBytes;
  }

  /** Frees the room of all commands in flight. Do not call {@link finish} for them afterward. */
  finishAll(): void {
    this.#inFlight = 0;
    this.#inFlightBytes = 0;
  }

  /** Drops the settled commands at the front of the queue. */
  dropSettled(): void {
    while (this.#urgent.at(0)?.isSettled === true) this.#urgent.shift();
    while (this.#waiting.at(0)?.isSettled === true) this.#shiftWaiting();
  }

  /** Removes and yields every queued command. */
  *drain(): Generator<Item, undefined> {
    for (let item = this.#shift(); item !== undefined; item = this.#shift()) yield item;
  }

  #shift(): Item | undefined {
    return this.#urgent.shift() ?? this.#shiftWaiting();
  }

  #shiftWaiting(): Item | undefined {
    const item = this.#waiting.shift();
    this.#waitingBytes -= item?.sizeBytes ?? 0;
    return item;
  }
}
