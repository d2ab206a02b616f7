import { concatBytes } from '../../internal/bytes.ts';
import { crc32 } from '../../internal/checksum/crc32.ts';
import { addHashes, Hasher } from '../../internal/hash-value.ts';
import { COPIED, type SharingCodec } from '../../internal/shared-objects.ts';
import { asTree } from './as-tree.ts';
import {
  type Block,
  END_MARKER,
  FORMAT,
  HEADER_BYTES,
  itemsOf,
  MAX_ITEM_BYTES,
} from './item-frames.ts';

/** An item of up to this many values is compared with its equal that shares nothing. */
const MAX_COPIED_VALUES = 2 ** 26;

/**
 * Hashes the items of a typed snapshot, whichever objects they share. It needs only the bytes, so it
 * works behind a wrapper of the FSM. Items with sharing are held until {@link resolveNext} decodes
 * them, which a caller can skip if the bytes of two snapshots are equal.
 */
export class ItemDigest {
  readonly #codec: SharingCodec;
  /** `invalid` once the bytes turn out not to be an item list of the default codec. */
  #state: 'empty' | 'open' | 'complete' | 'invalid' = 'empty';
  /** The bytes after the last whole item. */
  #rest: Uint8Array[] = [];
  #missingBytes = HEADER_BYTES;
  #count = 0;
  #sum = 0;
  #deferred: Block[] = [];

  constructor(codec: SharingCodec) {
    this.#codec = codec;
  }

  /** The hash, or `null` unless the bytes are exactly one item list. Decodes any held items. */
  get hash(): number | null {
    while (this.#state === 'complete' && this.resolveNext());
    return this.#state === 'complete' ? this.#sum : null;
  }

  /** Adds the next bytes of the snapshot, which the caller may then reuse. */
  add(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    if (this.#state === 'empty' && chunk[0] === FORMAT) {
      this.#state = 'open';
      this.add(chunk.subarray(1));
    } else if (this.#state === 'open') {
      this.#missingBytes -= chunk.length;
      if (this.#missingBytes > 0) this.#rest.push(new Uint8Array(chunk));
      else this.#split(concatBytes([...this.#rest, chunk]));
    } else this.#invalidate();
  }

  /** Decodes and hashes some of the held items. Returns false if there were none. */
  resolveNext(): boolean {
    const block = this.#deferred.pop();
    if (block === undefined) return false;
    const codec = this.#codec;
    const { encodeItem } = codec.withSharing(COPIED);
    this.#attempt(() =>
      this.#addItems(block, (item) =>
        codec.hasSharing(item)
          ? encodeItem(asTree(codec.decodeItem(item), MAX_COPIED_VALUES))
          : item,
      ),
    );
    return true;
  }

  #split(bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const position = this.#count;
    let end = 0;
    for (; ; this.#count += 1) {
      const length = end + HEADER_BYTES <= bytes.length ? view.getUint32(end) : null;
      const next = end + HEADER_BYTES + (length ?? 0);
      this.#missingBytes = next - bytes.length;
      if (length === END_MARKER ? next < bytes.length : (length ?? 0) > MAX_ITEM_BYTES)
        return this.#invalidate();
      if (length === END_MARKER) this.#state = 'complete';
      if (length === END_MARKER || next > bytes.length) break;
      end = next;
    }
    this.#rest = [bytes.subarray(end)];
    const block = { bytes: bytes.subarray(0, end), position };
    this.#attempt(() => {
      if (itemsOf(block).some(this.#codec.hasSharing)) this.#deferred.push(block);
      else this.#addItems(block, (item) => item);
    });
  }

  #addItems(block: Block, withoutSharing: (item: Uint8Array) => Uint8Array): void {
    let { position } = block;
    for (const item of itemsOf(block)) {
      const hasher = new Hasher();
      hasher.addNumber(position);
      hasher.addNumber(crc32(withoutSharing(item)));
      this.#sum = addHashes(this.#sum, hasher.hash);
      position += 1;
    }
  }

  #attempt(read: () => void): void {
    try {
      read();
    } catch {
      // Another codec wrote these items.
      this.#invalidate();
    }
  }

  #invalidate(): void {
    this.#state = 'invalid';
    this.#rest = [];
    this.#deferred = [];
  }
}
