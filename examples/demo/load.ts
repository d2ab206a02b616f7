import { setTimeout as sleep } from 'node:timers/promises';
import { type Entry, NAMES, retry, type Servers } from './servers.ts';

const WRITERS = 12;
const PAUSE_MS = 50;

/** Writes records through all servers at the same time. */
export class Load {
  readonly records: readonly Entry[];
  readonly #servers: Servers;
  readonly #batchSize: number;
  #sent = 0;
  #written = 0;

  constructor(servers: Servers, records: readonly Entry[], batchSize: number) {
    this.#batchSize = batchSize;
    this.#servers = servers;
    this.records = records;
  }

  /** How many records were acknowledged. */
  get written(): number {
    return this.#written;
  }

  /** Writes all records. Throws if a batch still fails when the retry timeout expires. */
  async run(): Promise<void> {
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => this.#writeBatches(writer)));
  }

  /** Resolves once the given fraction (0 to 1) of the records has been written. */
  async reached(fraction: number): Promise<void> {
    while (this.#written < this.records.length * fraction) await sleep(PAUSE_MS);
  }

  async #writeBatches(writer: number): Promise<void> {
    let server = writer;
    while (this.#sent < this.records.length) {
      const batch = this.records.slice(this.#sent, this.#sent + this.#batchSize);
      this.#sent += batch.length;
      // Retry a failed batch on the next server. This is safe because the writes are idempotent.
      await retry(() =>
        this.#servers.write(NAMES[server % NAMES.length] ?? 'node1', batch).catch((error) => {
          server += 1;
          throw error;
        }),
      );
      this.#written += batch.length;
    }
  }
}
