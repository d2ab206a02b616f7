import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeAddress } from './ports.ts';

/** How a link treats traffic. */
export type LinkState =
  | 'open'
  /** Existing and new connections are closed immediately. */
  | 'cut'
  /** Connections stay open, but no data is forwarded. */
  | 'stalled';

/** All bytes sent in one direction of one connection. */
export interface LinkRecording {
  readonly direction: 'requests' | 'replies';
  readonly chunks: Uint8Array[];
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

/** A TCP proxy from one node to another that forwards, delays or drops traffic. */
export class LinkProxy {
  /** Where to dial instead of the target. */
  readonly address: string;
  readonly #target: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #state: LinkState = 'open';
  #delayMs = 0;
  #isRecording = false;
  #lastRequestText: string | null = null;
  /** The traffic captured since `record()` was called. */
  readonly recordings: LinkRecording[] = [];

  private constructor(address: string, target: string) {
    this.address = address;
    this.#target = target;
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  }

  static async open(target: string): Promise<LinkProxy> {
    const proxy = new LinkProxy(await freeAddress(), target);
    await new Promise<void>((resolve, reject) => {
      proxy.#server.once('error', reject);
      proxy.#server.listen(portOf(proxy.address), '127.0.0.1', resolve);
    });
    return proxy;
  }

  /** Sets the state and delay for both existing and new connections. */
  set(state: LinkState, delayMs = 0): void {
    this.#state = state;
    this.#delayMs = delayMs;
    for (const socket of this.#sockets) {
      if (state === 'cut') socket.destroy();
      else if (state === 'stalled') socket.pause();
      else socket.resume();
    }
  }

  /**
   * Cuts the link once, when the target responds to a request that contains `text`. The target has
   * then handled that request, but the response is lost. Applies to new connections.
   */
  cutAfterRequest(text: string): void {
    this.#lastRequestText = text;
  }

  /** Starts recording the traffic on new connections. */
  record(): void {
    this.#isRecording = true;
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(from: Socket): void {
    if (this.#state === 'cut') {
      from.destroy();
      return;
    }
    const to = connect({ host: '127.0.0.1', port: portOf(this.#target), noDelay: true });
    if (this.#lastRequestText !== null) this.#watchForLastRequest(from, to, this.#lastRequestText);
    this.#forward(from, to, this.#recorder('requests'));
    this.#forward(to, from, this.#recorder('replies'));
  }

  #watchForLastRequest(from: Socket, to: Socket, text: string): void {
    const requests: Uint8Array[] = [];
    from.on('data', (bytes: Buffer) => requests.push(bytes));
    to.on('data', () => {
      if (this.#lastRequestText !== text || !Buffer.concat(requests).includes(text)) return;
      this.#lastRequestText = null;
      this.set('cut');
    });
  }

  #recorder(direction: LinkRecording['direction']): (bytes: Uint8Array) => void {
    if (!this.#isRecording) return () => {};
    const recording: LinkRecording = { direction, chunks: [] };
    this.recordings.push(recording);
    return (bytes) => recording.chunks.push(Buffer.from(bytes));
  }

  #forward(from: Socket, to: Socket, record: (bytes: Uint8Array) => void): void {
    this.#sockets.add(from);
    const onClose = () => {
      this.#sockets.delete(from);
      to.destroy();
    };
    from.on('error', onClose).on('close', onClose);
    // Preserve ordering even if the delay is reduced while data is queued.
    let passed = Promise.resolve();
    from.on('data', (bytes: Buffer) => {
      record(bytes);
      const dueMs = performance.now() + this.#delayMs;
      passed = passed.then(() => this.#writeWhenDue(from, to, bytes, dueMs));
    });
    if (this.#state === 'stalled') from.pause();
  }
  async #writeWhenDue(from: Socket, to: Socket, bytes: Uint8Array, dueMs: number): Promise<void> {
    const leftMs = dueMs - performance.now();
    if (leftMs > 0) await sleep(leftMs);
    if (!to.writable || to.write(bytes)) return;
    from.pause();
    to.once('drain', () => {
      if (this.#state === 'open') from.resume();
    });
  }
}
