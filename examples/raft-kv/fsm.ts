/** The state machine. Both the main thread and the snapshot worker import this module. */
import { type AppliedLog, type BatchingFSM, type FSMSnapshot, LogType } from 'quorate';

/** The approximate length of a snapshot chunk, in characters. */
const CHUNK_LENGTH = 65_536;

/** Sets a key, or deletes it if the value is `null`. */
export type Change = readonly [key: string, value: string | null];

/** Where a server accepts HTTP requests. Raft itself knows only Raft addresses. */
export interface Contact {
  readonly id: string;
  readonly httpAddress: string;
}

export interface Leader extends Contact {
  readonly clusterID: string;
}

type Command =
  | { readonly type: 'write'; readonly changes: readonly Change[] }
  | { readonly type: 'leader'; readonly leader: Leader | null };

/** Encodes a command as one line of JSON. A snapshot is a sequence of such lines. */
export function encodeCommand(command: Command): Uint8Array {
  return Buffer.from(`${JSON.stringify(command)}\n`);
}

/** Groups records into chunks that are small enough to encode without delaying heartbeats. */
export function* inChunks(records: Iterable<[string, string]>): Generator<Change[]> {
  let chunk: Change[] = [];
  let length = 0;
  for (const [key, value] of records) {
    chunk.push([key, value]);
    length += key.length + value.length;
    if (length < CHUNK_LENGTH) continue;
    yield chunk;
    chunk = [];
    length = 0;
  }
  if (chunk.length > 0) yield chunk;
}

/** Splits only at `\n`. `node:readline` also splits at U+2028 and U+2029 inside JSON strings. */
async function* splitLines(reader: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let partialLine = '';
  for await (const chunk of reader) {
    const lines = (partialLine + decoder.decode(chunk, { stream: true })).split('\n');
    partialLine = lines.pop() ?? '';
    yield* lines;
  }
  if (partialLine !== '') throw new Error('the snapshot ends in the middle of a line');
}

/** Has no side effects, and returns only plain data, so it can run in any thread. */
export class KeyValueFSM implements BatchingFSM {
  // Unlike an object, a Map has no special keys such as `__proto__`.
  #records = new Map<string, string>();
  #leader: Leader | null = null;

  get(key: string): string | undefined {
    return this.#records.get(key);
  }

  /** Returns a copy of all records, which later commands do not change. */
  records(): [string, string][] {
    return [...this.#records];
  }

  /** Returns the last leader that published its address. It may no longer be the leader. */
  leader(): Leader | null {
    return this.#leader;
  }

  apply(log: AppliedLog): void {
    this.#execute(JSON.parse(new TextDecoder().decode(log.data)));
  }

  applyBatch(logs: readonly AppliedLog[]): unknown[] {
    // As in Go, a batch also contains configuration entries, and every entry needs a result.
    return logs.map((log) => (log.type === LogType.LogCommand ? this.apply(log) : undefined));
  }

  snapshot(): FSMSnapshot {
    // Capture the state now, because commands are applied while `persist` runs.
    const leader = this.leader();
    const records = this.records();
    return {
      async persist(sink) {
        await sink.write(encodeCommand({ type: 'leader', leader }));
        for (const changes of inChunks(records)) {
          await sink.write(encodeCommand({ type: 'write', changes }));
        }
      },
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    // Replace the state in one step, so that a concurrent read never sees half of a snapshot.
    const restored = new KeyValueFSM();
    for await (const line of splitLines(reader)) restored.#execute(JSON.parse(line));
    this.#records = restored.#records;
    this.#leader = restored.#leader;
  }

  #execute(command: Command): void {
    switch (command.type) {
      case 'write':
        for (const [key, value] of command.changes) {
          if (value === null) this.#records.delete(key);
          else this.#records.set(key, value);
        }
        break;
      case 'leader':
        this.#leader = command.leader;
        break;
      default:
        // Throwing stops this server. Skipping the command would make its state diverge.
        throw new Error('unknown command type: upgrade this server');
    }
  }
}

/** The factory that `withSnapshotWorker` calls in both threads. */
export default (): KeyValueFSM => new KeyValueFSM();
