import type { Frame, Link, Message, Name, Server } from './frame.ts';

/** A human-readable event. */
export interface ClusterEvent {
  readonly atMs: number;
  /** What happened. */
  readonly text: string;
  /** The cause; empty if obvious. */
  readonly why: string;
  /** The affected server, or `null` for the whole cluster. */
  readonly server: Name | null;
  /** Whether this is a minor event, which the UI de-emphasizes. */
  readonly isDetail: boolean;
  /** Identifies an event that a lesson waits for. */
  readonly code?: 'read-completed';
}

/** A value and the time at which it took effect. */
interface Timestamped<T> {
  readonly atMs: number;
  readonly value: T;
}

/** Maximum time for which a message is shown in flight. */
const MAX_LATENCY_MS = 1_000;
const NOTHING_CUT: ReadonlySet<Link> = new Set();

/** Returns the index of the last item at or before `atMs`, or -1. Items are sorted by time. */
function lastAt<T>(items: readonly T[], timeOf: (item: T) => number, atMs: number): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const item = items[middle];
    if (item !== undefined && timeOf(item) <= atMs) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** The history of a run. It can produce the frame for any time, so rewinding needs no replay. */
export class Recording {
  readonly #servers = new Map<Name, Timestamped<Server>[]>();
  readonly #messages: Message[] = [];
  readonly #events: ClusterEvent[] = [];
  readonly #cuts: Timestamped<ReadonlySet<Link>>[] = [];

  /** All events, oldest first. */
  get events(): readonly ClusterEvent[] {
    return this.#events;
  }

  /** Returns a server's latest state, or `undefined` if none was recorded. */
  latest(id: Name): Server | undefined {
    return this.#servers.get(id)?.at(-1)?.value;
  }

  /** Records a server's new state. */
  addState(atMs: number, server: Server): void {
    const versions = this.#servers.getOrInsert(server.id, []);
    if (versions.at(-1)?.atMs === atMs) versions.pop();
    versions.push({ atMs, value: server });
  }

  /** Records a sent message. */
  addMessage(message: Message): void {
    this.#messages.push(message);
  }

  /** Records the current set of cut links, and drops the in-flight messages on them. */
  cut(atMs: number, links: ReadonlySet<Link>, isLost: (message: Message) => boolean): void {
    this.#cuts.push({ atMs, value: links });
    for (const message of this.#inFlight(atMs)) {
      if (isLost(message)) message.lostMs = Math.min(message.lostMs, atMs);
    }
  }

  /** Records an event. */
  addEvent(event: ClusterEvent): void {
    this.#events.push(event);
  }

  /** Returns the frame at `atMs`. */
  at(atMs: number): Frame {
    const servers: Server[] = [];
    for (const versions of this.#servers.values()) {
      const found = versions[lastAt(versions, (version) => version.atMs, atMs)];
      if (found !== undefined) servers.push(found.value);
    }
    const cuts = this.#cuts[lastAt(this.#cuts, (version) => version.atMs, atMs)];
    const messages = this.#inFlight(atMs);
    return { atMs, servers, messages, cuts: cuts?.value ?? NOTHING_CUT };
  }

  /** Returns the last major event at or before `atMs`, or `null`. */
  majorEventAt(atMs: number): ClusterEvent | null {
    for (let at = this.eventIndexAt(atMs); at >= 0; at -= 1) {
      const event = this.#events[at];
      if (event !== undefined && !event.isDetail) return event;
    }
    return null;
  }

  /** Returns the index of the last event at or before `atMs`, or -1. */
  eventIndexAt(atMs: number): number {
    return lastAt(this.#events, (event) => event.atMs, atMs);
  }

  /** Returns the time of the last event before `atMs`, or 0. */
  previousEventMs(atMs: number): number {
    let index = this.eventIndexAt(atMs);
    while ((this.#events[index]?.atMs ?? -1) >= atMs) index -= 1;
    return this.#events[index]?.atMs ?? 0;
  }

  /** Returns the time of the first event after `atMs`, or `null` if there is none yet. */
  nextEventMs(atMs: number): number | null {
    return this.#events[this.eventIndexAt(atMs) + 1]?.atMs ?? null;
  }

  #inFlight(atMs: number): Message[] {
    const found: Message[] = [];
    for (let at = lastAt(this.#messages, ({ sentMs }) => sentMs, atMs); at >= 0; at -= 1) {
      const message = this.#messages[at];
      if (message === undefined || message.sentMs < atMs - MAX_LATENCY_MS) break;
      if (atMs < message.arrivesMs && atMs <= message.lostMs) found.push(message);
    }
    return found;
  }
}
