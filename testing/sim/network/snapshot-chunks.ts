import { copyBytes } from '../../../internal/bytes.ts';
import { Channel } from '../../../internal/channel.ts';
import type { TimerHandle } from '../../../internal/time/clock.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { SimNetwork } from './network.ts';

/** The source and destination of a snapshot stream. */
export interface ChunkRoute {
  readonly network: SimNetwork;
  readonly from: ServerAddress;
  readonly to: ServerAddress;
}

const WINDOW_CHUNKS = 2;

/**
 * The data stream of an InstallSnapshot request. Each chunk is acknowledged before the next is
 * sent. The receiver's reader throws if the sender crashes or aborts.
 */
export class SnapshotChunks {
  readonly #route: ChunkRoute;
  readonly #sender: SimProcess;
  readonly #timeoutMs: number;
  readonly #chunks = new Channel<Uint8Array>(WINDOW_CHUNKS);
  #receiver: SimProcess | null = null;
  #timeout: TimerHandle | null = null;
  #stopped = false;
  #isReset = false;
  #complete = false;
  #waiting: (() => void) | null = null;
  readonly #opened: Promise<void>;

  /** @param timeoutMs the receiver's timeout */
  constructor(route: ChunkRoute, sender: SimProcess, timeoutMs: number) {
    this.#route = route;
    this.#sender = sender;
    this.#timeoutMs = timeoutMs;
    this.#opened = new Promise((resolve) => {
      this.#waiting = resolve;
    });
  }

  /** Sends all of `data`, unless stopped first. */
  async pump(data: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#opened;
    for await (const chunk of data) {
      if (this.#stopped) return;
      await this.#sendChunk(copyBytes(chunk));
    }
    if (!this.#stopped) await this.#sendChunk(null);
  }

  /** Simulates a connection reset, which fails the receiver's reader mid-stream. */
  reset(): void {
    this.#isReset = true;
    this.stop();
    this.#receiver?.deliver(0, () => this.#chunks.close());
  }

  /** Stops sending. */
  stop(): void {
    this.#stopped = true;
    this.#waiting?.();
  }

  /** The receiver's end; called inside its process. */
  open(receiver: SimProcess): AsyncIterable<Uint8Array> {
    this.#receiver = receiver;
    this.#timeout = receiver.setTimer(this.#timeoutMs, () => this.#chunks.close());
    const wake = this.#waiting;
    this.#sender.deliver(0, () => wake?.());
    return this.#read();
  }

  /** Ends the receiver's timeout, once it has responded. */
  close(): void {
    this.#timeout?.cancel();
    this.#chunks.close();
  }

  async *#read(): AsyncGenerator<Uint8Array, void> {
    yield* this.#chunks;
    if (!this.#complete)
      throw new Error('connection closed during snapshot transfer: unexpected EOF');
  }

  /** Resolves in the sender once the receiver has accepted the chunk. `null` signals EOF. */
  #sendChunk(chunk: Uint8Array | null): Promise<void> {
    const { network, from, to } = this.#route;
    return new Promise((resolve) => {
      this.#waiting = resolve;
      const acknowledge = (): void => void this.#sender.deliver(0, resolve);
      const accept = (): void => {
        if (chunk === null) {
          this.#complete = true;
          this.#chunks.close();
          acknowledge();
          return;
        }
        this.#chunks.send(chunk).then(acknowledge, () => {});
      };
      const arrive = (): void => {
        if (!this.#isReset) this.#receiver?.deliver(0, accept);
      };
      if (network.chunkBreaks()) network.reset(to);
      network.transmit(from, to, arrive, false);
    });
  }
}
