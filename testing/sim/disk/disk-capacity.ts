import { type DiskSpace, reserveOf } from '../../../internal/files/disk-space.ts';
import type { Log } from '../../../raft/ports/log.ts';
import type { LogSpace } from '../../../raft/ports/space.ts';
import type { DiskImage } from './disk-image.ts';
import type { FileTree } from './file-tree.ts';

/** What a model store needs for an entry besides its data. */
const RECORD_BYTES = 48;

/** A server has acted on one measurement when it begins the next, and a WAL may take two at once. */
const MEASUREMENTS_TO_NOTICE = 3;

/** What takes space on a disk. */
interface Contents {
  readonly files: FileTree;
  /** The log of a model store. */
  readonly visible: DiskImage;
  readonly isIdle: boolean;
}

function sizeOf(log: Log | undefined): number {
  return log === undefined ? 0 : RECORD_BYTES + (log.data?.length ?? 0);
}

/** The size of a small disk. A model store uses it as LMDB does: its file keeps its free pages. */
export class DiskCapacity {
  totalBytes: number;
  /** The space that other programs use. */
  otherBytes = 0;
  /** A WAL pads a write with up to this much, which is not scaled down with the disk, so it is free. */
  paddingBytes = 0;
  /** False where a model store cannot replace its file. */
  canShrink = true;
  /** How often the log store has measured the disk. */
  measurements = 0;
  /** See {@link takeAtOnce}. */
  #yieldsUntil: number | null = null;
  readonly #contents: Contents;
  readonly #overflowed: (missingBytes: number) => void;
  #storeFileBytes = 0;
  #copyBytes = 0;

  /** @param overflowed called for a write that a real disk would fail with ENOSPC */
  constructor(totalBytes: number, contents: Contents, overflowed: (missingBytes: number) => void) {
    this.totalBytes = totalBytes;
    this.#contents = contents;
    this.#overflowed = overflowed;
  }

  get freeBytes(): number {
    const usedBytes = this.#contents.files.sizeBytes + this.#storeFileBytes + this.#copyBytes;
    return this.totalBytes - this.otherBytes - usedBytes;
  }

  /** The disk as a model store sees it. */
  get space(): LogSpace {
    const reusableBytes = Math.max(0, this.#storeFileBytes - this.logBytes);
    return { ...this.measure(), reusableBytes };
  }

  /**
   * Has another program take everything but the reserve. No server survives losing the space of the
   * writes that it admits before it has measured again, so where those need more than half of the
   * reserve, the program gives that back.
   */
  takeAtOnce(): void {
    this.otherBytes += Math.max(0, this.freeBytes - reserveOf(this));
    this.#yieldsUntil = this.measurements + MEASUREMENTS_TO_NOTICE;
  }

  /** Call this after a file has grown. */
  check(): void {
    if (this.#yieldsUntil !== null) {
      this.otherBytes -= Math.min(
        this.otherBytes,
        Math.max(0, reserveOf(this) / 2 - this.freeBytes),
      );
    }
    const { freeBytes } = this;
    if (freeBytes < -this.paddingBytes) this.#overflowed(-freeBytes);
  }

  /** Call this after a model store has stored entries. */
  stored(): void {
    this.#storeFileBytes = Math.max(this.#storeFileBytes, this.logBytes);
    this.check();
  }

  /** Takes the space for a compact copy of a model store's file. */
  beginCopy(): void {
    this.#copyBytes = this.logBytes;
    this.check();
  }

  /** Replaces the file with its copy, or deletes the copy. */
  endCopy(isUsed: boolean): void {
    if (isUsed) this.#storeFileBytes = this.#copyBytes;
    this.#copyBytes = 0;
  }

  measure(): DiskSpace {
    return { device: 0, totalBytes: this.totalBytes, freeBytes: Math.max(0, this.freeBytes) };
  }

  /** Measures the disk for a log store. */
  measureLog(): LogSpace {
    this.measurements += 1;
    const hasNoticed = this.measurements >= (this.#yieldsUntil ?? 0) && this.#contents.isIdle;
    if (hasNoticed) this.#yieldsUntil = null;
    return this.space;
  }

  /** The size of a model store's entries. */
  get logBytes(): number {
    const { visible } = this.#contents;
    let bytes = 0;
    for (let i = visible.firstIndex; i <= visible.lastIndex; i += 1) {
      bytes += sizeOf(visible.entry(i));
    }
    return bytes;
  }
}
