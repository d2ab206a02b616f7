import { type Random, randomInteger } from '../../../internal/random.ts';

/** A disk writes a sector completely or not at all. */
export const SECTOR_BYTES = 512;

/** A simulated file with separate visible and durable contents. */
export class SimFile {
  /** The contents that readers see. */
  visible: Uint8Array = new Uint8Array(0);
  /** The contents that survive power loss. */
  durable: Uint8Array = new Uint8Array(0);
  /** The backing buffer for `visible`, including spare capacity. */
  #buffer = this.visible;
  /** Incremented by any change other than an append. `durable` may hold an earlier version. */
  #version = 0;
  #durableVersion = 0;
  /** The number of in-place writes that are not yet durable. */
  #unfinished = 0;
  /** The offset of the latest durable in-place write. */
  lastWriteAt = 0;
  /** Whether a bit has been flipped. */
  isCorrupt = false;

  /** Writes bytes at `position`, zero-filling any gap after the end of the file. */
  write(bytes: Uint8Array, position: number): void {
    if (bytes.length === 0) return;
    const { length } = this.visible;
    const isAppended = position >= length;
    const end = position + bytes.length;
    // Copy on write: the old contents may still be referenced.
    if (end > this.#buffer.length || !isAppended) {
      this.#buffer = new Uint8Array((isAppended ? 2 : 1) * Math.max(end, length));
      this.#buffer.set(this.visible);
    }
    this.#buffer.set(bytes, position);
    this.visible = this.#buffer.subarray(0, Math.max(end, length));
    if (!isAppended) this.#version += 1;
  }

  /**
   * Starts an in-place write and returns a function that makes it durable. Until then, `bytes` must
   * not change, and power loss may persist any subset of its sectors.
   */
  overwrite(bytes: Uint8Array, position: number): () => void {
    this.write(bytes, position);
    this.#unfinished += 1;
    return () => {
      this.#unfinished = Math.max(this.#unfinished - 1, 0);
      if (this.#unfinished === 0) {
        this.durable = this.visible;
        this.#durableVersion = this.#version;
        return;
      }
      // The rest of the file is not synced: a killed process may have left something there.
      const durable = new Uint8Array(Math.max(this.durable.length, position + bytes.length));
      durable.set(this.durable);
      durable.set(bytes, position);
      this.durable = durable;
    };
  }

  /** Truncates the file to zero length. */
  empty(): void {
    if (this.visible.length === 0) return;
    this.#setVisible(new Uint8Array(0));
    this.#version += 1;
    this.#unfinished = 0;
  }

  /** Starts a sync and returns a function that makes the current contents durable. */
  sync(): () => void {
    const bytes = this.visible;
    const version = this.#version;
    return () => {
      const isOld = version === this.#durableVersion && bytes.length < this.durable.length;
      if (isOld || version < this.#durableVersion) return;
      this.durable = bytes;
      this.#durableVersion = version;
      if (version === this.#version) this.#unfinished = 0;
    };
  }

  /**
   * A sync has failed. The kernel drops the bytes that it could not write, and reports that only
   * once: the next sync succeeds.
   */
  dropUnsynced(): void {
    const synced = this.#version === this.#durableVersion ? this.durable.length : 0;
    this.#setVisible(this.visible.slice().fill(0, synced));
  }

  /** Simulates power loss: unsynced data may be lost or torn. */
  losePower(random: Random): void {
    if (this.#unfinished > 0) this.#setVisible(this.#mixSectors(random));
    else this.#tearTail(random);
    this.durable = this.visible;
    this.#durableVersion = this.#version;
    this.#unfinished = 0;
  }

  /**
   * Keeps a random prefix of the unsynced appends. A sector in the middle may be missing, since
   * file systems write sectors in any order.
   */
  #tearTail(random: Random): void {
    const wasRewritten = this.#version !== this.#durableVersion;
    const synced = wasRewritten ? 0 : this.durable.length;
    const fresh = Math.max(this.visible.length - synced, 0);
    const kept = random.next() < 0.5 ? 0 : randomInteger(random, 0, fresh);
    const isAsBefore = wasRewritten && random.next() < 0.5;
    const left = this.visible.slice(0, synced + kept);
    const hole = Math.ceil((synced + kept / 2) / SECTOR_BYTES) * SECTOR_BYTES;
    if (kept % 4 === 1) left.fill(0, hole, hole + SECTOR_BYTES);
    this.#setVisible(isAsBefore ? this.durable : left);
  }

  /** Picks the old or new version of each sector. A size increase may persist without its data. */
  #mixSectors(random: Random): Uint8Array {
    const hasGrown = random.next() < 0.5;
    const mixed = this.visible.slice(0, hasGrown ? undefined : this.durable.length);
    for (let at = 0; at < mixed.length; at += SECTOR_BYTES) {
      if (random.next() < 0.5) continue;
      const sector = mixed.subarray(at, at + SECTOR_BYTES);
      sector.fill(0);
      sector.set(this.durable.subarray(at, at + sector.length));
    }
    return mixed;
  }

  /** Flips one random bit between byte offsets `start` and `end`, simulating bit rot. */
  flipBit(random: Random, end = this.durable.length, start = 0): void {
    if (end === 0) return;
    const at = randomInteger(random, start, end - 1);
    const bit = 1 << randomInteger(random, 0, 7);
    const flipped = (bytes: Uint8Array): Uint8Array => {
      const copy = bytes.slice();
      copy[at] = (copy[at] ?? 0) ^ bit;
      return copy;
    };
    this.#setVisible(flipped(this.visible));
    this.durable = flipped(this.durable);
    this.isCorrupt = true;
  }

  /** Truncates the file to `length` bytes, discarding even synced data. */
  truncate(length: number): void {
    this.#setVisible(this.visible.slice(0, length));
    this.durable = this.durable.slice(0, length);
    this.lastWriteAt = Math.min(this.lastWriteAt, length);
  }

  /** Replaces the contents, leaving no spare capacity so that writes cannot alter shared bytes. */
  #setVisible(bytes: Uint8Array): void {
    this.visible = bytes;
    this.#buffer = bytes;
  }
}

/** A file or a directory. */
export type SimEntry = SimFile | SimDirectory;

/** An atomic update of directory entries. A `null` target removes the entry. */
type Change = readonly (readonly [name: string, entry: SimEntry | null])[];

function apply(names: Map<string, SimEntry>, change: Change): void {
  for (const [name, entry] of change) {
    if (entry === null) names.delete(name);
    else names.set(name, entry);
  }
}

/** A simulated directory with separate visible and durable entries. */
export class SimDirectory {
  /** Its entries, by name. */
  readonly visible = new Map<string, SimEntry>();
  /** The entries guaranteed to survive power loss. */
  readonly #durable = new Map<string, SimEntry>();
  /** Unsynced changes, in order. */
  #changes: Change[] = [];

  /** The size of all files under it. */
  get sizeBytes(): number {
    let bytes = 0;
    for (const entry of this.visible.values()) {
      bytes += entry instanceof SimFile ? entry.visible.length : entry.sizeBytes;
    }
    return bytes;
  }

  /** Updates entries atomically. */
  change(...change: Change): void {
    apply(this.visible, change);
    this.#changes.push(change);
  }

  /** Returns whether the current entry for `name` will survive power loss. */
  isDurable(name: string): boolean {
    return this.#durable.has(name) && this.#durable.get(name) === this.visible.get(name);
  }

  /** Starts a sync and returns a function that makes the current entries durable. */
  sync(): () => void {
    const newest = this.#changes.at(-1);
    return () => {
      const end = newest === undefined ? 0 : this.#changes.indexOf(newest) + 1;
      for (const change of this.#changes.splice(0, end)) apply(this.#durable, change);
    };
  }

  /** Simulates power loss: changes persist in order, so a prefix of the unsynced ones survives. */
  losePower(random: Random): void {
    const kept = randomInteger(random, 0, this.#changes.length);
    for (const change of this.#changes.slice(0, kept)) apply(this.#durable, change);
    this.#changes = [];
    this.visible.clear();
    for (const [name, entry] of this.#durable) {
      this.visible.set(name, entry);
      entry.losePower(random);
    }
  }
}

const messages = {
  ENOENT: 'no such file or directory',
  ENOTDIR: 'not a directory',
  EISDIR: 'illegal operation on a directory',
  EEXIST: 'file already exists',
  ENOTEMPTY: 'directory not empty',
  EINVAL: 'invalid argument',
} as const;

/** A Node-style file system error. */
export class FileError extends Error {
  /** The POSIX error code. */
  readonly code: keyof typeof messages;

  constructor(code: keyof typeof messages, path: string) {
    super(`${code}: ${messages[code]}, '${path}'`);
    this.code = code;
  }
}

/** A resolved path. */
export interface ResolvedPath {
  /** The parent directory. */
  readonly parent: SimDirectory;
  /** The base name. */
  readonly name: string;
  /** The file or directory there, if any. */
  readonly entry: SimEntry | undefined;
}

/** The files of a disk, which outlive the processes that write them. */
export class FileTree {
  readonly #root = new SimDirectory();

  /** The size of all files. */
  get sizeBytes(): number {
    return this.#root.sizeBytes;
  }

  /** The file or directory at a path, if any. */
  find(path: string): SimEntry | undefined {
    let entry: SimEntry | undefined = this.#root;
    for (const name of path.split('/')) {
      entry = entry instanceof SimDirectory ? entry.visible.get(name) : undefined;
    }
    return entry;
  }

  /** The directory at a path; throws ENOENT or ENOTDIR when there is none. */
  directory(path: string): SimDirectory {
    if (path === '') return this.#root;
    const { entry } = this.resolve(path);
    if (entry instanceof SimDirectory) return entry;
    throw new FileError(entry === undefined ? 'ENOENT' : 'ENOTDIR', path);
  }

  /** The file at a path; throws ENOENT, ENOTDIR or EISDIR when there is none. */
  file(path: string): SimFile {
    const { entry } = this.resolve(path);
    if (entry instanceof SimFile) return entry;
    throw new FileError(entry === undefined ? 'ENOENT' : 'EISDIR', path);
  }

  /** Resolves a path to its parent directory, base name and entry. */
  resolve(path: string): ResolvedPath {
    const end = path.lastIndexOf('/');
    const parent = this.directory(path.slice(0, Math.max(end, 0)));
    const name = path.slice(end + 1);
    return { parent, name, entry: parent.visible.get(name) };
  }

  /** Renames `from`; an existing file or empty directory at the target is replaced. */
  rename(from: string, to: string): void {
    const source = this.resolve(from);
    const target = this.resolve(to);
    const { entry } = source;
    if (entry === undefined) throw new FileError('ENOENT', from);
    if (entry === target.entry) return;
    if (`${to}/`.startsWith(`${from}/`)) throw new FileError('EINVAL', to);
    if (target.entry instanceof SimDirectory) {
      if (`${from}/`.startsWith(`${to}/`)) throw new FileError('ENOTEMPTY', to);
      if (entry instanceof SimFile) throw new FileError('EISDIR', to);
      if (target.entry.visible.size > 0) throw new FileError('ENOTEMPTY', to);
    } else if (target.entry !== undefined && entry instanceof SimDirectory) {
      throw new FileError('ENOTDIR', to);
    }
    if (source.parent === target.parent) {
      source.parent.change([source.name, null], [target.name, entry]);
    } else {
      target.parent.change([target.name, entry]);
      source.parent.change([source.name, null]);
    }
  }

  /** Simulates power loss: unsynced data may be lost. */
  losePower(random: Random): void {
    this.#root.losePower(random);
  }
}
