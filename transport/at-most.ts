import { RaftError } from '../internal/raft-error.ts';

/**
 * The chunks of `data`; fails with a `RaftError` (`ERR_SNAPSHOT_SIZE`) before a chunk that would
 * exceed `size` bytes.
 */
export async function* atMost(
  size: number,
  data: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, void> {
  let count = 0;
  for await (const chunk of data) {
    count += chunk.length;
    if (count > size) {
      throw new RaftError('ERR_SNAPSHOT_SIZE', `expected a snapshot of ${size} bytes, got more`);
    }
    yield chunk;
  }
}
