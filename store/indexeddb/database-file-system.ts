import type {
  DirectoryEntry,
  FileSystem,
  ReadableFile,
  WritableFile,
} from '../../internal/files/file-system.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Database } from './database.ts';

/** A record in the `files` object store. */
interface StoredFile {
  readonly path: string;
  /** The file number, which prefixes the keys of the file's blocks. */
  readonly number: number;
}

/** A chunk of a file, keyed by file number and position. */
interface Block {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** Returns the key range of a file's blocks up to `position`. */
function blockRange(file: number, position = Number.POSITIVE_INFINITY): IDBKeyRange {
  return IDBKeyRange.bound([file], [file, position]);
}

/**
 * A file system on IndexedDB, for the snapshot store. Each write stores one block in its own
 * transaction and is durable when it resolves, so syncing is a no-op. Directories are implicit: one
 * exists as long as it contains a file.
 */
export class DatabaseFileSystem implements FileSystem {
  readonly #database: Database;
  /** All files by path. Only this tab changes them. */
  readonly #files: Map<string, StoredFile>;
  /** Open handles per file. A removed file keeps its blocks until the last handle is closed. */
  readonly #readers = new Map<number, number>();
  #lastNumber: number;

  private constructor(database: Database, files: readonly StoredFile[]) {
    this.#database = database;
    this.#files = new Map(files.map((file) => [file.path, file]));
    this.#lastNumber = Math.max(0, ...files.map(({ number }) => number));
  }

  /**
   * Loads the file list and deletes orphaned blocks. A file leaves its blocks behind if it is
   * removed while open and its handle is never closed.
   */
  static async open(database: Database): Promise<DatabaseFileSystem> {
    const files = await database.read<StoredFile[]>('files', (store) => store.getAll());
    const numbers = files.map(({ number }) => number).sort((a, b) => a - b);
    await database.write((transaction) => {
      const blocks = transaction.objectStore('blocks');
      let next = 0;
      for (const number of [...numbers, Number.POSITIVE_INFINITY]) {
        blocks.delete(IDBKeyRange.bound([next], [number]));
        next = number + 1;
      }
    });
    return new DatabaseFileSystem(database, files);
  }

  join(...parts: string[]): string {
    return parts.filter((part) => part !== '').join('/');
  }

  async makeDirectory(): Promise<void> {}

  async syncDirectory(): Promise<void> {}

  async list(path: string): Promise<DirectoryEntry[]> {
    const found = new Map<string, DirectoryEntry>();
    for (const { path: file } of this.#filesUnder(path)) {
      const [name = '', ...rest] = file.slice(path.length + 1).split('/');
      found.set(name, { name, isDirectory: rest.length > 0 });
    }
    return [...found.values()];
  }

  async create(path: string): Promise<WritableFile> {
    await this.remove(path);
    this.#lastNumber += 1;
    const file = { path, number: this.#lastNumber };
    await this.#database.write((transaction) => transaction.objectStore('files').put(file, path));
    this.#files.set(path, file);
    let sizeBytes = 0;
    return {
      write: async (bytes) => {
        const position = sizeBytes;
        sizeBytes += bytes.length;
        if (bytes.length === 0) return;
        // Copy, because IndexedDB stores a view's entire underlying buffer.
        const block: Block = { position, bytes: bytes.slice() };
        await this.#database.write((transaction) =>
          transaction.objectStore('blocks').put(block, [file.number, position]),
        );
      },
      sync: async () => {},
      close: async () => {},
    };
  }

  async open(path: string): Promise<ReadableFile> {
    const file = this.#files.get(path);
    if (file === undefined) {
      throw new RaftError('ERR_SNAPSHOT_NOT_FOUND', `${path} not found in the store`);
    }
    const { number } = file;
    this.#readers.set(number, (this.#readers.get(number) ?? 0) + 1);
    let isOpen = true;
    return {
      size: async () => {
        const last = await this.#blockAt(number, Number.POSITIVE_INFINITY);
        return last === null ? 0 : last.position + last.bytes.length;
      },
      read: async (into, position) => {
        const block = await this.#blockAt(number, position);
        if (block === null) return 0;
        const start = position - block.position;
        const part = block.bytes.subarray(start, start + into.length);
        into.set(part);
        return part.length;
      },
      close: async () => {
        if (!isOpen) return;
        isOpen = false;
        await this.#release(number);
      },
    };
  }

  async rename(from: string, to: string): Promise<void> {
    const moved = this.#filesUnder(from).map((file) => ({
      before: file.path,
      after: { ...file, path: to + file.path.slice(from.length) },
    }));
    await this.#database.write((transaction) => {
      const files = transaction.objectStore('files');
      for (const { before, after } of moved) {
        files.delete(before);
        files.put(after, after.path);
      }
    });
    for (const { before, after } of moved) {
      this.#files.delete(before);
      this.#files.set(after.path, after);
    }
  }

  async remove(path: string): Promise<void> {
    const removed = this.#filesUnder(path);
    if (removed.length === 0) return;
    for (const file of removed) this.#files.delete(file.path);
    await this.#database.write((transaction) => {
      for (const file of removed) {
        transaction.objectStore('files').delete(file.path);
        if (!this.#readers.has(file.number)) {
          transaction.objectStore('blocks').delete(blockRange(file.number));
        }
      }
    });
  }

  /** The file `path`, or all files in the directory `path`. */
  #filesUnder(path: string): StoredFile[] {
    return [...this.#files.values()].filter(
      (file) => file.path === path || file.path.startsWith(`${path}/`),
    );
  }

  /** The last block that begins at `position` or before. */
  async #blockAt(file: number, position: number): Promise<Block | null> {
    const range = blockRange(file, position);
    const cursor = await this.#database.read('blocks', (store) => store.openCursor(range, 'prev'));
    return cursor?.value ?? null;
  }

  async #release(number: number): Promise<void> {
    const left = (this.#readers.get(number) ?? 1) - 1;
    if (left > 0) {
      this.#readers.set(number, left);
      return;
    }
    this.#readers.delete(number);
    if ([...this.#files.values()].some((file) => file.number === number)) return;
    // On failure, the orphaned blocks are removed at the next startup.
    await this.#database
      .write((transaction) => transaction.objectStore('blocks').delete(blockRange(number)))
      .catch(() => {});
  }
}
