import type { SnapshotSink } from '../../../raft/ports/snapshot.ts';
import { type CowMap, newCowMap } from '../../../snapshot/cow-map.ts';
import { parseJSONObject } from './options.ts';

const BLOCK_BYTES = 65_536;
const NEWLINE = 0x0a;

/** The source of the padding ("bulk"). Each block is a slice that starts one byte later. */
const pattern = Buffer.alloc(BLOCK_BYTES + 256);
for (let at = 0; at < pattern.length; at += 1) pattern[at] = at % 256;

/** The snapshot header: the state's counters and checksums at one index. */
export interface SnapshotHeader {
  readonly index: number;
  readonly count: number;
  /** The hex-encoded running hash of all JSON commands. */
  readonly hash: string;
  readonly fold: number;
  readonly bulk: number;
}

/** Returns the padding at `offset`, up to the end of its block. */
function bulkAt(offset: number, leftBytes: number): Uint8Array {
  const shift = Math.floor(offset / BLOCK_BYTES) % 256;
  const at = offset % BLOCK_BYTES;
  return pattern.subarray(shift + at, shift + Math.min(at + leftBytes, BLOCK_BYTES));
}

/** Writes the header, the key-value pairs and the padding. */
export async function persistLines(
  sink: SnapshotSink,
  numbers: SnapshotHeader,
  keys: number,
  pairs: Iterable<[string, string]>,
): Promise<void> {
  const { index, count, hash, fold, bulk } = numbers;
  let text = `${JSON.stringify({ index, count, hash, fold, keys, bulk })}\n`;
  for (const [k, v] of pairs) {
    text += `${JSON.stringify({ k, v })}\n`;
    if (text.length < BLOCK_BYTES) continue;
    await sink.write(Buffer.from(text));
    text = '';
  }
  await sink.write(Buffer.from(text));
  for (let at = 0; at < bulk;) at += await sink.write(bulkAt(at, bulk - at));
  await sink.close();
}

function snapshotError(what: string): Error {
  return new Error(`bad snapshot: ${what}`);
}

function numberIn(fields: Record<string, unknown>, name: string): number {
  const value = fields[name];
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw snapshotError(`${name}: expected a non-negative integer, got ${String(value)}`);
}

/** Parses a snapshot incrementally from chunks of any size. */
class LineReader {
  readonly data: CowMap<string, string> = newCowMap();
  numbers: SnapshotHeader | null = null;
  #keysLeft = 0;
  #bulkAt = 0;
  #rest: Uint8Array[] = [];

  push(chunk: Uint8Array): void {
    let left = chunk;
    while (this.numbers === null || this.#keysLeft > 0) {
      const end = left.indexOf(NEWLINE);
      if (end === -1) {
        this.#rest.push(Buffer.from(left));
        return;
      }
      this.#line(Buffer.concat([...this.#rest, left.subarray(0, end)]).toString());
      this.#rest = [];
      left = left.subarray(end + 1);
    }
    this.#bulk(left, this.numbers.bulk);
  }

  end(): { numbers: SnapshotHeader; data: CowMap<string, string> } {
    const { numbers, data } = this;
    if (numbers === null || this.#keysLeft > 0 || this.#bulkAt < numbers.bulk) {
      throw snapshotError('ended too early');
    }
    return { numbers, data };
  }

  #line(line: string): void {
    const fields = parseJSONObject('bad snapshot', line);
    if (this.numbers === null) {
      this.#header(fields);
      return;
    }
    const { k, v } = fields;
    if (typeof k !== 'string' || typeof v !== 'string')
      throw snapshotError(`expected a pair, got ${line}`);
    this.data.set(k, v);
    this.#keysLeft -= 1;
  }

  #header(fields: Record<string, unknown>): void {
    const { hash } = fields;
    if (typeof hash !== 'string' || !/^[0-9a-f]{64}$/.test(hash))
      throw snapshotError('expected a hash');
    this.numbers = {
      index: numberIn(fields, 'index'),
      count: numberIn(fields, 'count'),
      hash,
      fold: numberIn(fields, 'fold'),
      bulk: numberIn(fields, 'bulk'),
    };
    this.#keysLeft = numberIn(fields, 'keys');
  }

  /** Verifies and discards the padding, so that large snapshots need little memory. */
  #bulk(chunk: Uint8Array, sizeBytes: number): void {
    for (let left = chunk; left.length > 0;) {
      if (this.#bulkAt === sizeBytes) throw snapshotError('trailing bytes');
      const expected = bulkAt(this.#bulkAt, Math.min(left.length, sizeBytes - this.#bulkAt));
      if (Buffer.compare(left.subarray(0, expected.length), expected) !== 0) {
        throw snapshotError(`wrong bulk near ${this.#bulkAt}`);
      }
      this.#bulkAt += expected.length;
      left = left.subarray(expected.length);
    }
  }
}

/** Reads a whole snapshot. @throws Error if it is malformed */
export async function readLines(
  reader: AsyncIterable<Uint8Array>,
): Promise<{ numbers: SnapshotHeader; data: CowMap<string, string> }> {
  const lines = new LineReader();
  for await (const chunk of reader) lines.push(chunk);
  return lines.end();
}
