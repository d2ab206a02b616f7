import { copyBytes } from '../../internal/bytes.ts';
import { type Codec, FrameReader, ItemFrames } from '../../raft/typed/item-frames.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import { readHeader } from '../commands/snapshot-format.ts';
import { LOCKS } from '../locks/lock-command.ts';
import { outlivesCluster } from '../locks/lock-table.ts';

/** Leaves the items encoded. */
const UNCHANGED: Codec = { encode: bytesOf, decode: (bytes) => bytes };

function bytesOf(item: unknown): Uint8Array {
  if (item instanceof Uint8Array) return item;
  return msgpackCodec.encode(item);
}

const decode = (item: unknown): unknown => msgpackCodec.decode(bytesOf(item));

/**
 * The snapshot of a replica without sessions, voters and locks, item by item. The clock stays: it
 * counts only ticks, so every deadline is as far away as it was. Rejects with
 * `ERR_MALFORMED_SNAPSHOT` for the snapshot of anything else.
 */
export async function* backupState(
  snapshot: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const frames = new FrameReader(snapshot, UNCHANGED);
  try {
    const header = await readHeader(frames.list(), decode);
    yield* listOf([{ ...header, sessions: [], voters: [] }], () => true);
    for (const [name] of header.machines) {
      yield* listOf(frames.list(), (item) => name !== LOCKS || outlivesCluster(decode(item)));
    }
    await frames.expectEnd();
  } finally {
    await frames.close();
  }
}

async function* listOf(
  items: Iterable<unknown> | AsyncIterable<unknown>,
  isKept: (item: unknown) => boolean,
): AsyncGenerator<Uint8Array, void> {
  const frames = new ItemFrames(UNCHANGED);
  for await (const item of items) {
    if (isKept(item) && frames.add(item)) yield copyBytes(frames.take());
  }
  frames.end();
  yield frames.take();
}
