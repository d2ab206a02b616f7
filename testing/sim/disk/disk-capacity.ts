import type { DiskSpace } from '../../../internal/files/disk-space.ts';
import type { Log } from '../../../raft/ports/log.ts';
import type { LogSpace } from '../../../raft/ports/space.ts';
import type { DiskImage } from './disk-image.ts';
import type { FileTree } from './file-tree.ts';

/** What a model store needs for an entry besides its data. */
const RECORD_BYTES = 48;

/** What takes space on a disk. */
interface Contents {
  readonly files: FileTree;
  /** The log of a model store. */
  readonly visible: DiskImage;
}

function sizeOf(log: Log | undefined): number {
  return log === undefined ? 0 : RECORD_BYTES + (log.data?.length ?? 0);
}

/** The size of a small disk. A model store uses it as LMDB does: its file never shrinks. */
export class DiskCapacity {
  totalBytes: number;
  /** The space that other programs use. */
  otherBytes = 0;
  /** How often the disk was measured. */
  measurements = 0;
  readonly #contents: Contents;
  readonly #overflowed: (missingBytes: number) => void;
  #storeFileBytes = 0;

  /** @param overflowed called for a write that a real disk would fail with ENOSPC */
  constructor(totalBytes: number, contents: Contents, overflowed: (missingBytes: number) => void) {
    this.totalBytes = totalBytes;
    this.#contents = contents;
    this.#overflowed = overflowed;
  }

  get freeBytes(): number {
    const usedBytes = this.#contents.files.sizeBytes + this.#storeFileBytes;
    return this.totalBytes - this.otherBytes - usedBytes;
  }

  /** Call this after a file has grown. */
  check(): void {
    const { freeBytes } = this;
    if (freeBytes < 0) this.#overflowed(-freeBytes);
  }

  /** Call this after a model store has stored entries. */
  stored(): void {
    this.#storeFileBytes = Math.max(this.#storeFileBytes, this.#logBytes());
    this.check();
  }

  measure(): DiskSpace {
    this.measurements += 1;
    return { device: 0, totalBytes: this.totalBytes, freeBytes: Math.max(0, this.freeBytes) };
  }

  /** Measures the disk for a model store. */
  measureLog(): LogSpace {
    const reusableBytes = Math.max(0, this.#storeFileBytes - this.#logBytes());
    return { ...this.measure(), reusableBytes };
  }

  #logBytes(): number {
    const { visible } = this.#contents;
    let bytes = 0;
    for (let i = visible.firstIndex; i <= visible.lastIndex; i += 1) {
      bytes += sizeOf(visible.entry(i));
    }
    return bytes;
  }
}
