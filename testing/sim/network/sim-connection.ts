import { concatBytes } from '../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { StreamConnection, StreamHandler } from '../../../transport/stream/stream-layer.ts';
import { oneOf } from '../world/one-of.ts';
import type { SimProcess } from '../world/scheduler.ts';
import { OPEN } from './message-gate.ts';
import type { SimNetwork } from './network.ts';
import type { Flow } from './uplink.ts';

/** Connection error messages, by system error code. */
const ERROR_MESSAGES = {
  ECONNRESET: 'connection reset by peer',
  ETIMEDOUT: 'connection timed out',
};
type SocketErrorCode = keyof typeof ERROR_MESSAGES;

/** The initial retransmission timeout in milliseconds, which doubles on each retry. */
export const FIRST_RETRY_MS = 20;
/** The connection times out once the retransmission timeout exceeds this. */
const MAX_RETRY_MS = 2_000;
/** The probability of a reset after a partition, as when a firewall drops its state. */
const RESET_PROBABILITY = 0.3;
/** The probability that a delivery is fragmented. */
const FRAGMENT_PROBABILITY = 0.15;
/**
 * The fragmentation probability on small-packet connections, and their share of all connections.
 */
const HIGH_FRAGMENT_PROBABILITY = 0.8;
const SMALL_PACKET_SHARE = 0.4;
/** The probability that a process is busy when data arrives, and the maximum resulting delay. */
const BUSY_PROBABILITY = 0.1;
const MAX_BUSY_MS = 3;
/** Send buffer sizes, beyond which a writer sees backpressure. Each end picks one at random. */
const SEND_BUFFER_BYTES = [1, 300, 2_000, 65_536] as const;

/** Bytes, or a control segment: `end` is TCP's FIN, `reset` its RST. */
type Segment = Uint8Array | 'end' | 'reset';

/** A socket event delivered to a process. */
type SocketEvent = 'failed' | 'drained' | 'received' | 'ended' | 'gone';

interface SentSegment {
  readonly segment: Segment;
  /** The earliest arrival time. */
  readonly atMs: number;
}

/** A connection's endpoints and the random source for its faults. */
export interface ConnectionRoute {
  readonly network: SimNetwork;
  readonly random: Random;
  readonly from: ServerAddress;
  readonly to: ServerAddress;
  /** Disables fragmentation and backpressure. */
  readonly isSmooth: boolean;
}

function lengthOf(segment: Segment): number {
  return typeof segment === 'string' ? 0 : segment.length;
}

/** One direction of a connection. Data arrives once and in order, or the connection fails. */
class Wire implements Flow {
  readonly #route: ConnectionRoute;
  readonly #arrived: (segment: Segment) => void;
  readonly #onError: (code: SocketErrorCode) => void;
  /** Segments that are waiting for the sender's uplink. */
  readonly #unsent: Segment[] = [];
  readonly #sent: SentSegment[] = [];
  /** The gate that may delay delivery. */
  #gate = OPEN;
  readonly #partShare: number;
  #retryMs = FIRST_RETRY_MS;
  #isSilent = false;

  constructor(
    route: ConnectionRoute,
    arrived: (segment: Segment) => void,
    onError: (code: SocketErrorCode) => void,
  ) {
    this.#route = route;
    this.#arrived = arrived;
    this.#onError = onError;
    const hasSmallPackets = route.random.next() < SMALL_PACKET_SHARE;
    const partShare = hasSmallPackets ? HIGH_FRAGMENT_PROBABILITY : FRAGMENT_PROBABILITY;
    this.#partShare = route.isSmooth ? 0 : partShare;
  }

  get unsentBytes(): number {
    return this.#unsent.reduce((sum, segment) => sum + lengthOf(segment), 0);
  }

  send(segment: Segment): void {
    if (this.#isSilent) return;
    const uplink = this.#route.network.uplinkOf(this.#route.from);
    if (uplink === undefined) return this.#propagate(segment);
    this.#unsent.push(segment);
    uplink.enqueue(this);
  }

  transmit(bytes: number): void {
    let left = bytes;
    for (let next = this.#unsent[0]; next !== undefined; next = this.#unsent[0]) {
      if (typeof next !== 'string' && next.length > left) {
        if (left > 0) this.#propagate(next.subarray(0, left));
        this.#unsent[0] = next.subarray(left);
        return;
      }
      this.#unsent.shift();
      this.#propagate(next);
      left -= lengthOf(next);
    }
  }

  /** Discards everything that is in flight or is sent from now on. */
  silence(): void {
    this.#isSilent = true;
    this.dropLast(Number.POSITIVE_INFINITY);
  }

  /** Schedules the arrival of a segment that has left the sender. */
  #propagate(segment: Segment): void {
    const { network, from, to } = this.#route;
    if (this.#gate.isOpen) this.#gate = network.nextGate(from, to, lengthOf(segment));
    const latencyMs = network.latencyMs(from, to) ?? FIRST_RETRY_MS;
    const atMs = network.scheduler.nowMs + latencyMs;
    const lastMs = this.#sent.at(-1)?.atMs ?? 0;
    this.#sent.push({ segment, atMs: Math.max(atMs, lastMs) });
    if (this.#sent.length === 1) this.#wait(latencyMs);
  }

  /** Discards up to `count` of the most recently sent bytes. */
  dropLast(count: number): void {
    for (let left = count; left > 0;) {
      const sent = this.#unsent.length === 0 ? this.#sent.pop() : undefined;
      const last = sent?.segment ?? this.#unsent.pop();
      if (last === undefined) return;
      if (typeof last !== 'string' && last.length > left) {
        const segment = last.subarray(0, last.length - left);
        if (sent === undefined) this.#unsent.push(segment);
        else this.#sent.push({ ...sent, segment });
      }
      left -= lengthOf(last);
    }
  }

  #wait(delayMs: number): void {
    this.#route.network.scheduler.schedule(delayMs, () => this.#gate.pass(() => this.#arrive()));
  }

  #arrive(): void {
    const { network, from, to, random } = this.#route;
    if (this.#sent.length === 0) return;
    if (!network.reaches(from, to)) {
      this.#retryMs *= 2;
      if (this.#retryMs > MAX_RETRY_MS) this.#fail('ETIMEDOUT');
      else this.#wait(this.#retryMs);
      return;
    }
    const wasCut = this.#retryMs > FIRST_RETRY_MS;
    this.#retryMs = FIRST_RETRY_MS;
    if (wasCut && random.next() < RESET_PROBABILITY) {
      this.#fail('ECONNRESET');
      return;
    }
    const { nowMs } = network.scheduler;
    const chunks: Uint8Array[] = [];
    let control: Segment | null = null;
    do {
      const segment = this.#sent.shift()?.segment ?? null;
      if (typeof segment === 'string') control = segment;
      else if (segment !== null) chunks.push(segment);
    } while (control === null && (this.#sent[0]?.atMs ?? Number.POSITIVE_INFINITY) <= nowMs);
    const bytes = concatBytes(chunks);
    const cutAt = this.#cutAt(bytes.length);
    if (cutAt < bytes.length) {
      const atMs = nowMs + random.next();
      if (control !== null) this.#sent.unshift({ segment: control, atMs });
      this.#sent.unshift({ segment: bytes.subarray(cutAt), atMs });
      control = null;
    }
    if (cutAt > 0) this.#arrived(cutAt < bytes.length ? bytes.slice(0, cutAt) : bytes);
    if (control !== null) this.#arrived(control);
    const next = this.#sent[0];
    if (next !== undefined) this.#wait(Math.max(next.atMs - nowMs, 0));
  }

  #fail(code: SocketErrorCode): void {
    this.dropLast(Number.POSITIVE_INFINITY);
    this.#onError(code);
  }

  /** Returns how many of `length` bytes arrive together, which is usually all of them. */
  #cutAt(length: number): number {
    const { random } = this.#route;
    if (length < 2 || random.next() >= this.#partShare) return length;
    return randomInteger(random, 1, length - 1);
  }
}

/**
 * One end of a simulated TCP connection. The kernel keeps responding while the process is paused,
 * and closes the connection when the process is killed.
 */
export class SimConnection implements StreamConnection {
  readonly localAddress: ServerAddress;
  readonly remoteAddress: ServerAddress;
  /** Simulated admin clients have all permissions. */
  readonly origin = { kind: 'member' } as const;
  readonly #process: SimProcess;
  readonly #random: Random;
  readonly #wire: Wire;
  readonly #sendBufferBytes: number;
  readonly #closed = Promise.withResolvers<void>();
  readonly #unregister: () => void;
  #peer: SimConnection | null = null;
  #handler: StreamHandler | null = null;
  #unread: Uint8Array[] = [];
  /** Bytes that were written and not read yet. */
  #inFlightBytes = 0;
  #isCongested = false;
  #isPaused = false;
  #isEnding = false;
  /** Whether a proxy has closed both sides, so that nothing more reaches the peer. */
  #isClosedByProxy = false;
  #isClosed = false;
  #isEventScheduled = false;
  /** Whether the peer's FIN has arrived and been reported to the handler. */
  #end: 'open' | 'arrived' | 'told' = 'open';
  #error: Error | null = null;
  /** Does nothing once bytes have been read. */
  #onEarlyClose: () => void;

  /**
   * @param process the process that owns this end
   * @param onEarlyClose called if the connection closes before this end has read any data
   */
  constructor(route: ConnectionRoute, process: SimProcess, onEarlyClose = () => {}) {
    this.#onEarlyClose = onEarlyClose;
    const { network, random, from, to, isSmooth } = route;
    this.localAddress = from;
    this.remoteAddress = to;
    this.#process = process;
    this.#random = random;
    const sendBufferBytes = oneOf(random, SEND_BUFFER_BYTES);
    this.#sendBufferBytes = isSmooth ? Number.POSITIVE_INFINITY : sendBufferBytes;
    this.#wire = new Wire(
      route,
      (segment) => this.#peer?.arrive(segment),
      (code) => this.break(code),
    );
    this.#unregister = network.connect({
      from,
      to,
      reset: () => this.break('ECONNRESET'),
      close: () => this.#closeByProxy(),
      crashed: (hasPower) => (hasPower ? this.#hangUp() : this.#losePower()),
      stream: this,
    });
  }

  get closed(): Promise<void> {
    return this.#closed.promise;
  }

  /** Bytes that this end has written and the peer has not read. */
  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  /**
   * Drops all traffic in both directions without notifying either end, like a firewall that has
   * lost its state. Returns a function that fails both ends, as their kernels eventually would.
   */
  silence(): () => void {
    const ends = this.#peer === null ? [this] : [this, this.#peer];
    for (const end of ends) end.#wire.silence();
    return () => {
      for (const end of ends) end.break('ETIMEDOUT');
    };
  }

  /** Joins two ends. */
  join(peer: SimConnection): void {
    this.#peer = peer;
    peer.#peer = this;
  }

  start(handler: StreamHandler): void {
    this.#handler = handler;
    this.#scheduleEvent();
  }

  write(chunk: Uint8Array): boolean {
    if (this.#isClosedByProxy) this.break('ECONNRESET');
    if (this.#isClosed || this.#error !== null) return false;
    this.#inFlightBytes += chunk.length;
    if (chunk.length > 0) this.#wire.send(chunk);
    if (this.#inFlightBytes > this.#sendBufferBytes) this.#isCongested = true;
    return !this.#isCongested;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#scheduleEvent();
  }

  endWriting(): void {
    if (!this.#isClosed && !this.#isClosedByProxy && this.#error === null) this.#wire.send('end');
  }

  end(): void {
    this.endWriting();
    this.#handler = null;
    this.#isEnding = true;
    this.#scheduleEvent();
  }

  destroy(): void {
    this.#hangUp();
    this.#closed.resolve();
  }

  /**
   * Closes the socket, discarding data that did not fit in the send buffer. The peer receives a
   * FIN, or an RST if this end has unread data.
   */
  #hangUp(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#handler = null;
    this.#unregister();
    if (this.#error !== null || this.#isClosedByProxy) return;
    this.#wire.dropLast(this.#inFlightBytes - this.#sendBufferBytes);
    this.#wire.send(this.#unread.length > 0 ? 'reset' : 'end');
  }

  /** Simulates a proxy close: in-flight data is lost, and this end sees a clean EOF. */
  #closeByProxy(): void {
    this.#wire.dropLast(Number.POSITIVE_INFINITY);
    this.#inFlightBytes = 0;
    this.arrive('end');
    this.#isClosedByProxy = true;
  }

  /** Simulates power loss: unsent data is lost, and the peer is not notified. */
  #losePower(): void {
    this.#wire.dropLast(Number.POSITIVE_INFINITY);
  }

  /** Fails this end of the connection without notifying the peer. */
  break(code: SocketErrorCode): void {
    if (this.#isClosed || this.#error !== null) return;
    const reason = ERROR_MESSAGES[code];
    this.#error = Object.assign(new Error(`read tcp ${this.remoteAddress}: ${reason}`), { code });
    this.#wire.dropLast(Number.POSITIVE_INFINITY);
    this.#unread = [];
    this.#scheduleEvent();
  }

  /** Handles a segment from the peer. */
  arrive(segment: Segment): void {
    if (segment === 'reset') {
      this.break('ECONNRESET');
    } else if (this.#isClosed || this.#error !== null || !this.#process.isAlive) {
      if (segment !== 'end') this.#wire.send('reset');
    } else {
      if (segment !== 'end') this.#unread.push(segment);
      else if (this.#end === 'open') this.#end = 'arrived';
      this.#scheduleEvent();
    }
  }

  /** Delivers pending socket events to the process, one per scheduler event. */
  #scheduleEvent(): void {
    if (this.#isEventScheduled || this.#nextEvent() === null) return;
    this.#isEventScheduled = true;
    const busyMs = this.#random.next() < BUSY_PROBABILITY ? this.#random.next() * MAX_BUSY_MS : 0;
    this.#process.deliver(busyMs, () => {
      this.#isEventScheduled = false;
      this.#dispatch(this.#nextEvent());
      this.#scheduleEvent();
    });
  }

  /** Returns the next socket event, or `null` if there is none. */
  #nextEvent(): SocketEvent | null {
    const isDrained = this.#inFlightBytes <= this.#sendBufferBytes;
    if (this.#isClosed) return null;
    if (this.#isEnding) return isDrained || this.#error !== null ? 'gone' : null;
    if (this.#handler === null) return null;
    if (this.#error !== null) return 'failed';
    if (this.#isCongested && isDrained) return 'drained';
    if (this.#isPaused) return null;
    if (this.#unread.length > 0) return 'received';
    return this.#end === 'arrived' ? 'ended' : null;
  }

  #dispatch(event: SocketEvent | null): void {
    const handler = this.#handler;
    if (event === 'drained') this.#isCongested = false;
    if (event === 'ended') this.#end = 'told';
    if (event === 'ended' || event === 'failed') this.#onEarlyClose();
    if (event === 'received') handler?.received(this.#read());
    else if (event === 'drained' || event === 'ended') handler?.[event]();
    else if (event === 'failed' && this.#error !== null) handler?.failed(this.#error);
    if (event === 'failed' || event === 'gone') this.destroy();
  }

  #read(): Uint8Array {
    const [first, second] = this.#unread;
    const isWhole = first !== undefined && second === undefined;
    const bytes = isWhole ? first : concatBytes(this.#unread);
    this.#unread = [];
    this.#onEarlyClose = () => {};
    this.#peer?.acknowledge(bytes.length);
    return bytes;
  }

  /** Frees send buffer space after the peer has read `count` bytes. */
  acknowledge(count: number): void {
    this.#inFlightBytes -= count;
    if (this.#isCongested || this.#isEnding) this.#scheduleEvent();
  }
}
