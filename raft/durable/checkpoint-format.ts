import { bytesEqual, concatBytes, utf8, utf8ToString } from '../../internal/bytes.ts';
import { unknownVersion } from '../../internal/checks.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Position } from '../ports/durable-fsm.ts';

const NAME = '\0quorate checkpoint ';
const VERSION = 1;
/** A checkpoint's first line. A line of positions follows, then the in-memory state. */
export const CHECKPOINT_MAGIC = utf8(`${NAME}${VERSION}\n`);
const NEWLINE = 0x0a;

/** Database positions by state machine name. Databases without a position are omitted. */
export type Positions = ReadonlyMap<string, Position>;

/**
 * True if a stored snapshot starts with the checkpoint header. Throws
 * `ERR_UNSUPPORTED_SNAPSHOT` for a checkpoint written by a newer release.
 */
export function isCheckpoint(prefix: Uint8Array): boolean {
  if (!bytesEqual(prefix.subarray(0, NAME.length), utf8(NAME))) return false;
  const digits = utf8ToString(prefix.subarray(NAME.length, CHECKPOINT_MAGIC.length));
  if (digits === `${VERSION}\n`) return true;
  const version = Number.parseInt(digits, 10);
  if (!(version > VERSION)) return false;
  throw unknownVersion('ERR_UNSUPPORTED_SNAPSHOT', 'a checkpoint', VERSION, version);
}

/** Encodes the first two lines of a checkpoint. */
export function encodeCheckpoint(positions: Positions): Uint8Array {
  return concatBytes([CHECKPOINT_MAGIC, utf8(`${JSON.stringify([...positions])}\n`)]);
}

/**
 * Reads the header of a stored snapshot. For a checkpoint, `rest` is the in-memory state. For a
 * full snapshot, `rest` is the entire stream and `positions` is `null`.
 */
export async function readCheckpoint(
  reader: AsyncIterable<Uint8Array>,
): Promise<{ readonly positions: Positions | null; readonly rest: AsyncIterable<Uint8Array> }> {
  const source = reader[Symbol.asyncIterator]();
  let bytes: Uint8Array = new Uint8Array();
  const readWhile = async (needsMore: () => boolean): Promise<void> => {
    while (needsMore()) {
      const next = await source.next();
      if (next.done === true) return;
      bytes = concatBytes([bytes, next.value]);
    }
  };
  async function* from(start: number): AsyncGenerator<Uint8Array, void> {
    if (start < bytes.length) yield bytes.slice(start);
    yield* { [Symbol.asyncIterator]: () => source };
  }
  await readWhile(() => bytes.length < CHECKPOINT_MAGIC.length);
  if (!isCheckpoint(bytes)) return { positions: null, rest: from(0) };
  const endOfLine = (): number => bytes.indexOf(NEWLINE, CHECKPOINT_MAGIC.length);
  await readWhile(() => endOfLine() < 0);
  const line = utf8ToString(bytes.subarray(CHECKPOINT_MAGIC.length, Math.max(endOfLine(), 0)));
  return { positions: decodePositions(line), rest: from(endOfLine() + 1) };
}

/** Passes a full snapshot through. Throws `ERR_MALFORMED_SNAPSHOT` for a checkpoint. */
export async function* requireFullSnapshot(
  reader: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const { positions, rest } = await readCheckpoint(reader);
  if (positions === null) return yield* rest;
  const text =
    'a full snapshot is required, but this is a checkpoint, which omits the database contents';
  throw new RaftError('ERR_MALFORMED_SNAPSHOT', text);
}

function decodePositions(line: string): Positions {
  try {
    return new Map(JSON.parse(line));
  } catch (cause) {
    const text = 'malformed checkpoint: failed to parse database positions';
    throw new RaftError('ERR_MALFORMED_SNAPSHOT', text, { cause });
  }
}
