import { LARGEST_INLINE_BYTES } from '../../../internal/memory/copy-range.ts';
import type { Log } from '../../ports/log.ts';
import { PooledLog } from '../../ports/pooled-log.ts';

/** The buffer that holds an entry's data, or null if the data is tiny and has none. */
function bufferOf(entry: Log): { readonly byteLength: number } | null {
  if (entry instanceof PooledLog) return entry.buffer;
  const { data } = entry;
  // Asking a tiny array for its buffer would allocate one.
  return data === null || data.length <= LARGEST_INLINE_BYTES ? null : data.buffer;
}

/**
 * Counts the buffers that some entries keep alive. All the nodes of a thread fill the same blocks and
 * slabs, so each small entry of a quiet node can keep one that a busy node has finished with.
 */
export class KeptBuffers {
  readonly #uses = new Map<object, { entries: number }>();
  /** The size of the buffers, each counted once. */
  bytes = 0;

  add(entry: Log): void {
    const buffer = bufferOf(entry);
    if (buffer === null) return;
    const use = this.#uses.get(buffer);
    if (use !== undefined) {
      use.entries += 1;
      return;
    }
    this.#uses.set(buffer, { entries: 1 });
    this.bytes += buffer.byteLength;
  }

  /** Call it before the entry is released. */
  delete(entry: Log): void {
    const buffer = bufferOf(entry);
    const use = buffer === null ? undefined : this.#uses.get(buffer);
    if (buffer === null || use === undefined) return;
    use.entries -= 1;
    if (use.entries > 0) return;
    this.#uses.delete(buffer);
    this.bytes -= buffer.byteLength;
  }

  clear(): void {
    this.#uses.clear();
    this.bytes = 0;
  }
}
