import { copyForUser } from '../../../internal/memory/slab.ts';
import { Encoder } from '../../../internal/msgpack/encode.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { type Log, LogType, newLog } from '../../../raft/ports/log.ts';
import { logStruct } from '../../../transport/network/wire-entries.ts';

/** The first index, the number of entries and the commit index. */
export const HEADER_BYTES = 12;
const MAX_ENTRIES = 1024;
const MAX_COMMAND_BYTES = 1 << 20;
const WORD_BYTES = 4;
const TERM = 1;

/** The offsets of the words that cover a range. The last one may overlap. */
function wordsOf(start: number, end: number): number[] {
  const length = Math.ceil((end - start) / WORD_BYTES);
  return Array.from({ length }, (_, i) => Math.min(start + i * WORD_BYTES, end - WORD_BYTES));
}

/** An entry in Go's wire format. Entries of one size differ only in their command and index. */
export class Layout {
  readonly commandBytes: number;
  readonly commandAt: number;
  readonly entryBytes: number;
  readonly maxEntries: number;
  readonly #model: DataView;
  readonly #indexAt: number;
  /** Everything but the command. */
  readonly #words: readonly number[];

  constructor(commandBytes: number) {
    const data = Buffer.alloc(commandBytes, 'x');
    const to = new Encoder();
    logStruct.write(to, newLog({ index: 0xffff_ffff, term: TERM, data }));
    const entry = Buffer.from(to.finish());
    this.commandBytes = commandBytes;
    this.commandAt = entry.indexOf(data);
    this.entryBytes = entry.length;
    this.maxEntries = Math.min(MAX_ENTRIES, Math.ceil(MAX_COMMAND_BYTES / commandBytes));
    this.#model = new DataView(entry.buffer, entry.byteOffset, entry.length);
    this.#indexAt = entry.lastIndexOf(Buffer.alloc(WORD_BYTES, 0xff));
    const commandEnd = this.commandAt + commandBytes;
    this.#words = [...wordsOf(0, this.commandAt), ...wordsOf(commandEnd, entry.length)];
  }

  write(view: DataView, at: number, index: number): void {
    this.#model.setUint32(this.#indexAt, index);
    for (const word of this.#words) view.setInt32(at + word, this.#model.getInt32(word));
  }

  check(view: DataView, at: number, index: number): void {
    this.#model.setUint32(this.#indexAt, index);
    let difference = 0;
    for (const word of this.#words) {
      difference |= view.getInt32(at + word) ^ this.#model.getInt32(word);
    }
    if (difference !== 0) throw new Error(`entry ${index} is malformed`);
  }
}

const spares: Batch[] = [];

/** One request, in reused memory that is both sent and stored. It has no object per entry. */
export class Batch {
  readonly bytes: Buffer;
  first = 0;
  count = 0;
  commitIndex = 0;
  /** The number of {@link release} calls after which the batch is reused. */
  users = 0;
  /** The writers, on the leader. */
  readonly resolvers: ((response: unknown) => void)[] = [];
  readonly #layout: Layout;
  readonly #view: DataView;

  private constructor(layout: Layout) {
    this.#layout = layout;
    this.bytes = Buffer.allocUnsafeSlow(this.#offsetOf(layout.maxEntries));
    this.#view = new DataView(this.bytes.buffer);
  }

  /** Returns an empty batch. A process must use only one layout. */
  static take(layout: Layout): Batch {
    return spares.pop() ?? new Batch(layout);
  }

  get last(): number {
    return this.first + this.count - 1;
  }

  get sizeBytes(): number {
    return this.#offsetOf(this.count);
  }

  add(command: Uint8Array): Promise<unknown> {
    const { promise, resolve } = Promise.withResolvers();
    this.bytes.set(command, this.sizeBytes + this.#layout.commandAt);
    this.resolvers[this.count] = resolve;
    this.count += 1;
    return promise;
  }

  encode(first: number, commitIndex: number): void {
    this.first = first;
    this.#view.setUint32(0, first);
    this.#view.setUint32(4, this.count);
    this.#view.setUint32(8, commitIndex);
    for (let i = 0; i < this.count; i += 1) {
      this.#layout.write(this.#view, this.#offsetOf(i), first + i);
    }
  }

  decodeHeader(): void {
    this.first = this.#view.getUint32(0);
    this.count = this.#view.getUint32(4);
    this.commitIndex = this.#view.getUint32(8);
  }

  check(): void {
    for (let i = 0; i < this.count; i += 1) {
      this.#layout.check(this.#view, this.#offsetOf(i), this.first + i);
    }
  }

  /** Gives the state machine its own bytes and its own time for each entry, as its contract says. */
  applyTo(fsm: { apply(log: Log): unknown }): void {
    const { commandAt, commandBytes } = this.#layout;
    const seconds = Math.floor(Date.now() / 1000);
    for (let i = 0; i < this.count; i += 1) {
      const start = this.#offsetOf(i) + commandAt;
      const response = fsm.apply({
        index: this.first + i,
        term: TERM,
        type: LogType.LogCommand,
        data: copyForUser(this.bytes, start, start + commandBytes),
        extensions: null,
        appendedAt: new Timestamp(seconds, 0),
      });
      this.resolvers[i]?.(response);
    }
  }

  release(): void {
    this.users -= 1;
    if (this.users > 0) return;
    this.count = 0;
    spares.push(this);
  }

  #offsetOf(entry: number): number {
    return HEADER_BYTES + entry * this.#layout.entryBytes;
  }
}
