/** The FSM module of the worker FSM benchmark. */
import { performance } from 'node:perf_hooks';
import type { FSM, FSMSnapshot, Log, SnapshotSink } from '../../../index.ts';

/** A command in JSON. Any other command only increments a counter. */
export interface Command {
  /** Blocks the thread. */
  readonly blockMs?: number;
  /** Replaces the state with this many objects, whose snapshot is one JSON document. */
  readonly objects?: number;
  /** Replaces the state with one that is streamed, as if from a file of this size. */
  readonly fileBytes?: number;
}

const JSON_OBJECT = '{'.charCodeAt(0);
const FILE_CHUNK = new Uint8Array(64 * 1024);

async function writeFile(sink: SnapshotSink, sizeBytes: number): Promise<void> {
  for (let offset = 0; offset < sizeBytes; offset += FILE_CHUNK.length)
    await sink.write(FILE_CHUNK);
}

class State implements FSM {
  #count = 0;
  #objects: readonly object[] = [];
  #fileBytes = 0;

  apply({ data }: Log): number {
    if (data?.[0] === JSON_OBJECT) this.#run(JSON.parse(Buffer.from(data).toString()));
    this.#count += 1;
    return this.#count;
  }

  snapshot(): FSMSnapshot {
    const fileBytes = this.#fileBytes;
    const state = { count: this.#count, objects: this.#objects };
    return {
      async persist(sink) {
        if (fileBytes > 0) await writeFile(sink, fileBytes);
        else await sink.write(Buffer.from(JSON.stringify(state)));
      },
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const chunks: Uint8Array[] = [];
    this.#fileBytes = 0;
    for await (const chunk of reader) {
      const isJSON = chunks.length > 0 || chunk[0] === JSON_OBJECT;
      if (isJSON) chunks.push(chunk);
      else this.#fileBytes += chunk.length;
    }
    if (chunks.length === 0) return;
    ({ count: this.#count, objects: this.#objects } = JSON.parse(Buffer.concat(chunks).toString()));
  }

  #run({ blockMs = 0, objects, fileBytes }: Command): void {
    for (const endMs = performance.now() + blockMs; performance.now() < endMs; );
    if (objects === undefined && fileBytes === undefined) return;
    this.#fileBytes = fileBytes ?? 0;
    this.#objects = Array.from({ length: objects ?? 0 }, (_, id) => ({
      id,
      name: `customer ${id}`,
      balance: id % 1000,
    }));
  }
}

export default (): FSM => new State();
