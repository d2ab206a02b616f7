import type { DiskSpace } from '../../../internal/files/disk-space.ts';
import type {
  DirectoryEntry,
  EditableFile,
  EditableFileSystem,
  ReadableFile,
  WritableFile,
} from '../../../internal/files/file-system.ts';
import { LOG_DIRECTORY } from '../../../store/wal/manifest.ts';
import { SLOW_WRITE_MS } from '../world/delays.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { SimDisk } from './disk.ts';
import {
  FileError,
  type FileTree,
  SECTOR_BYTES,
  SimDirectory,
  type SimEntry,
  SimFile,
} from './file-tree.ts';

/** The latency of opening a file for reading. */
const READ_MS = 0.2;
/** The probability that an in-place write is split, exposing partial data to readers. */
const SPLIT_WRITE_PROBABILITY = 0.2;

function parentOf(path: string): string {
  return path.slice(0, Math.max(path.lastIndexOf('/'), 0));
}

/**
 * One process's file system. Calls take virtual time and take effect at either their start or their
 * end, so a crash can occur between any two changes or before a change is acknowledged. Concurrent
 * calls complete in any order.
 */
export class SimFileSystem implements EditableFileSystem {
  /** Only a small disk can be measured. */
  readonly measure?: (path: string) => Promise<DiskSpace>;
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  readonly #readDelayMs: number;
  readonly #openReaders = new Set<ReadableFile>();

  /** @param readDelayMs the latency of each read, excluding opening the file */
  constructor(disk: SimDisk, process: SimProcess, readDelayMs = 0) {
    this.#disk = disk;
    this.#process = process;
    this.#readDelayMs = readDelayMs;
    const { capacity } = disk;
    if (capacity === null) return;
    this.measure = async (path) => {
      const space = path.endsWith(LOG_DIRECTORY) ? capacity.measureLog() : capacity.measure();
      await process.sleep(READ_MS);
      return space;
    };
  }

  /** Whether a file that was opened for reading has not been closed. */
  get hasOpenReaders(): boolean {
    return this.#openReaders.size > 0;
  }

  get #files(): FileTree {
    return this.#disk.files;
  }

  join(...parts: string[]): string {
    return parts.join('/');
  }

  async makeDirectory(path: string): Promise<void> {
    const parent = parentOf(path);
    if (path === '') return;
    if (this.#entryAt(path) instanceof SimDirectory) {
      // A killed process may have created the directory without syncing. Sync it instantly.
      this.#files.directory(parent).sync()();
      return;
    }
    if (this.#entryAt(path) !== undefined) throw new FileError('EEXIST', path);
    await this.makeDirectory(parent);
    await this.#change(() => {
      this.#disk.assertCanWriteFile();
      const place = this.#files.resolve(path);
      if (place.entry === undefined) place.parent.change([place.name, new SimDirectory()]);
    });
    await this.syncDirectory(parent);
  }

  async list(path: string): Promise<DirectoryEntry[]> {
    this.#disk.fileFaults.assertCanRead();
    return [...this.#files.directory(path).visible].map(([name, entry]) => ({
      name,
      isDirectory: entry instanceof SimDirectory,
    }));
  }

  async sizeOf(path: string): Promise<number> {
    await this.#process.sleep(READ_MS);
    return this.#files.file(path).visible.length;
  }

  async create(path: string): Promise<WritableFile> {
    const file = await this.#change(() => {
      this.#disk.assertCanWriteFile();
      const found = this.#findOrCreate(path);
      found.empty();
      return found;
    });
    let end = 0;
    return {
      write: (bytes) => {
        end += bytes.length;
        return this.#write(file, bytes, end - bytes.length);
      },
      sync: () => this.#sync(file),
      close: async () => {},
    };
  }

  async open(path: string): Promise<ReadableFile> {
    this.#disk.fileFaults.assertCanRead();
    const file = this.#files.file(path);
    await this.#process.sleep(READ_MS);
    const reader: ReadableFile = {
      ...this.#reader(file),
      close: async () => void this.#openReaders.delete(reader),
    };
    this.#openReaders.add(reader);
    return reader;
  }

  async edit(path: string): Promise<EditableFile> {
    const file = await this.#change(() => {
      if (this.#entryAt(path) === undefined) this.#disk.assertCanWriteFile();
      return this.#findOrCreate(path);
    });
    const write = (bytes: Uint8Array, position: number) => this.#overwrite(file, bytes, position);
    return { ...this.#reader(file), write };
  }

  rename(from: string, to: string): Promise<void> {
    return this.#change(() => {
      this.#files.rename(from, to);
      this.#disk.renamed(from, to);
      // POSIX allows a rename to fail although it has happened.
      if (from.endsWith('.tmp')) this.#disk.assertCanWriteFile();
    });
  }

  async remove(path: string): Promise<void> {
    const entry = this.#entryAt(path);
    if (entry === undefined) return;
    if (entry instanceof SimDirectory) {
      for (const name of [...entry.visible.keys()]) await this.remove(`${path}/${name}`);
    }
    await this.#change(() => {
      const place = this.#files.resolve(path);
      place.parent.change([place.name, null]);
      this.#disk.removed(path);
    });
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#sync(this.#files.directory(path));
    this.#disk.directorySynced();
  }

  /** The file or directory at a path, if any; throws ENOTDIR when the path leads through a file. */
  #entryAt(path: string): SimEntry | undefined {
    try {
      return this.#files.resolve(path).entry;
    } catch (error) {
      if (error instanceof FileError && error.code === 'ENOENT') return undefined;
      throw error;
    }
  }

  #reader(file: SimFile): ReadableFile {
    return {
      size: async () => file.visible.length,
      read: async (into, position) => {
        const isSlow = this.#readDelayMs > 0 && position < file.visible.length;
        if (isSlow) await this.#process.sleep(this.#readDelayMs);
        const part = file.visible.subarray(position, position + into.length);
        into.set(part);
        return part.length;
      },
      close: async () => {},
    };
  }

  #findOrCreate(path: string): SimFile {
    const { parent, name, entry } = this.#files.resolve(path);
    if (entry instanceof SimDirectory) throw new FileError('EISDIR', path);
    const file = entry ?? new SimFile();
    if (entry === undefined) parent.change([name, file]);
    return file;
  }

  /** Writes a random prefix immediately and the rest on completion. */
  async #write(file: SimFile, bytes: Uint8Array, position: number): Promise<void> {
    const early = this.#disk.drawLength(bytes.length);
    this.#disk.assertCanWriteFile();
    file.write(bytes.subarray(0, early), position);
    this.#disk.capacity?.check();
    await this.#process.sleep(this.#disk.nextChangeMs());
    if (early === bytes.length) return;
    this.#disk.assertCanWriteFile();
    file.write(bytes.subarray(early), position + early);
    this.#disk.capacity?.check();
  }

  /** Writes and syncs, with the same injected faults as a write of the log. */
  async #overwrite(file: SimFile, bytes: Uint8Array, position: number): Promise<void> {
    const disk = this.#disk;
    const fault = disk.takeFault();
    if (fault === 'refuse') {
      await this.#process.sleep(disk.nextSyncMs());
      throw new Error('ENOSPC: no space left on device, write');
    }
    file.lastWriteAt = Math.min(file.lastWriteAt, position);
    const isInterrupted = disk.random.next() < SPLIT_WRITE_PROBABILITY;
    const sectors = isInterrupted ? disk.drawLength(Math.floor(bytes.length / SECTOR_BYTES)) : 0;
    if (sectors > 0) {
      const finish = file.overwrite(bytes.subarray(0, sectors * SECTOR_BYTES), position);
      await this.#process.sleep(disk.nextChangeMs());
      finish();
    }
    const finish = file.overwrite(bytes, position);
    disk.capacity?.check();
    if (fault === 'hang') return new Promise(() => {});
    await this.#process.sleep(disk.nextSyncMs() + (fault === 'stall' ? SLOW_WRITE_MS : 0));
    if (fault === 'sync-fails') throw new Error('EIO: i/o error, fdatasync');
    finish();
    file.lastWriteAt = position;
  }

  async #sync(entry: SimFile | SimDirectory): Promise<void> {
    const finish = entry.sync();
    await this.#process.sleep(this.#disk.nextSyncMs());
    try {
      this.#disk.assertCanSyncFile();
    } catch (error) {
      if (entry instanceof SimFile) entry.dropUnsynced();
      throw error;
    }
    finish();
  }

  async #change<T>(change: () => T): Promise<T> {
    if (this.#disk.drawLength(1) === 0) {
      await this.#process.sleep(this.#disk.nextChangeMs());
      return change();
    }
    const result = change();
    await this.#process.sleep(this.#disk.nextChangeMs());
    return result;
  }
}
