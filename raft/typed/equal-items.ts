import { bytesEqual, copyBytes } from '../../internal/bytes.ts';
import { asTree } from './as-tree.ts';
import { type Codec, splitItems } from './item-frames.ts';

/**
 * True if two snapshots have equal items, whichever objects those share. False for anything but a
 * typed snapshot, and for a codec that cannot leave sharing out.
 */
export function haveEqualItems(a: Uint8Array, b: Uint8Array, codec: Codec): boolean {
  const { withoutSharing } = codec;
  const [itemsOfA, itemsOfB] = [splitItems(a), splitItems(b)];
  if (!withoutSharing || itemsOfA === null || itemsOfA.length !== itemsOfB?.length) return false;
  const unshared = (bytes: Uint8Array): Uint8Array =>
    copyBytes(withoutSharing.encodeItem(asTree(withoutSharing.decodeItem(bytes))));
  try {
    return itemsOfA.every((item, at) => {
      const other = itemsOfB[at] ?? new Uint8Array();
      return bytesEqual(item, other) || bytesEqual(unshared(item), unshared(other));
    });
  } catch {
    // Another codec wrote these items.
    return false;
  }
}
