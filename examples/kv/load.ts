import { setTimeout as sleep } from 'node:timers/promises';
import { type Entry, NAMES, retry, type Servers } from './servers.ts';

const WRITERS = 12;
/** Records of one request. */
const BATCH = 100;
const PAUSE_MS = 50;

/** Writes records through all servers at the same time. */
export class Load {
  readonly records: readonly Entry[];
  readonly #servers: Servers;
  #sent = 0;
  #written = 0;

  constructor(servers: Servers, records: readonly Entry[]) {
    this.#servers = servers;
    this.records = records;
  }

  /** How many records were acknowledged. */
  get written(): number {
    return this.#written;
  }

  /** Writes them all. Throws if some are refused again and again. */
  async run(): Promise<void> {
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => this.#writeBatches(writer)));
  }

  /** Resolves when a part of them has been written: 0.5 is the first half. */
  async reached(part: number): Promise<void> {
    while (this.#written < this.records.length * part) await sleep(PAUSE_MS);
  }

  async #writeBatches(writer: number): Promise<void> {
    let server = writer;
    while (this.#sent < this.records.length) {
      const batch = this.records.slice(this.#sent, this.#sent + BATCH);
      this.#sent += batch.length;
      // After a failure the next server gets the batch. A record that is written twice does no
      // harm: it has the same value.
      await retry(() =>
        this.#servers.write(NAMES[server % NAMES.length] ?? 'a', batch).catch((error) => {
          server += 1;
          throw error;
        }),
      );
      this.#written += batch.length;
    }
  }
}
