import type { FileSystem, ReadableFile } from '../../internal/files/file-system.ts';
import { FileWindow } from './file-window.ts';

/** Enough for the state machine, a snapshot and several followers to read at their own pace. */
export const MAX_CURSORS = 8;
/** The maximum size of a read, unless a single entry is larger. Larger buffers are not kept. */
export const MAX_READ_BYTES = 512 << 10;
/** Counts against the process's open file limit. */
export const MAX_IDLE_FILES = 4;

/** The position at which a read of a segment stopped, and the bytes that it had read ahead. */
export class Cursor {
  readonly window = new FileWindow();
  path = '';
  /** The next entry, and the offset from which to scan for it. */
  index = 0;
  offset = 0;
}

interface IdleFile {
  readonly path: string;
  readonly file: ReadableFile;
}

/**
 * Keeps files open and buffers filled between the reads of a log, because opening and reading a
 * file costs as much as decoding hundreds of entries. A cursor or file belongs to one read at a
 * time.
 *
 * Nothing here can become stale: a segment's durable bytes never change, entries that replace
 * others go to a new segment, and a segment's path is never reused.
 */
export class ReadCache {
  readonly #files: FileSystem;
  /** Both lists start with the least recently used. */
  #cursors: Cursor[] = [];
  #idleFiles: IdleFile[] = [];
  #isClosed = false;

  constructor(files: FileSystem) {
    this.#files = files;
  }

  /** Takes the cursor of the read that stopped before entry `index`, if there is one. */
  resume(path: string, index: number): Cursor | undefined {
    const cursors = this.#cursors;
    const at = cursors.findLastIndex((cursor) => cursor.index === index && cursor.path === path);
    if (at < 0) return undefined;
    return at === cursors.length - 1 ? cursors.pop() : cursors.splice(at, 1)[0];
  }

  /** Takes a cursor with an empty buffer. */
  start(path: string, index: number, offset: number): Cursor {
    const oldest = this.#cursors.length < MAX_CURSORS ? undefined : this.#cursors.shift();
    const cursor = oldest ?? new Cursor();
    cursor.window.clear();
    cursor.path = path;
    cursor.index = index;
    cursor.offset = offset;
    return cursor;
  }

  /** Keeps the cursor of a successful read for {@link resume}. */
  keep(cursor: Cursor): void {
    if (this.#isClosed || cursor.window.capacityBytes > MAX_READ_BYTES) return;
    if (this.#cursors.push(cursor) > MAX_CURSORS) this.#cursors.shift();
  }

  /** Fills a cursor's buffer; see {@link FileWindow.load}. */
  async load(cursor: Cursor, length: number, minBytes: number): Promise<boolean> {
    const { path, window, offset } = cursor;
    const at = this.#idleFiles.findLastIndex((idle) => idle.path === path);
    const [idle] = at < 0 ? [] : this.#idleFiles.splice(at, 1);
    const file = idle?.file ?? (await this.#files.open(path));
    let isLoaded = false;
    try {
      isLoaded = await window.load(file, offset, length, minBytes);
      return isLoaded;
    } finally {
      if (!isLoaded || this.#isClosed || this.#files.isShortOfFiles?.()) await file.close();
      else if (this.#idleFiles.push({ path, file }) > MAX_IDLE_FILES) {
        await this.#idleFiles.shift()?.file.close();
      }
    }
  }

  /** Releases everything that belongs to a segment. It must have no readers. */
  forget(path: string): Promise<void> {
    return this.#release((held) => held.path === path);
  }

  /** Releases everything. A read in progress closes its own file. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#release(() => true);
  }

  async #release(isReleased: (held: { readonly path: string }) => boolean): Promise<void> {
    const released = this.#idleFiles.filter(isReleased);
    this.#idleFiles = this.#idleFiles.filter((idle) => !isReleased(idle));
    this.#cursors = this.#cursors.filter((cursor) => !isReleased(cursor));
    // Failing to close a file that was only read loses nothing.
    await Promise.allSettled(released.map(({ file }) => file.close()));
  }
}
