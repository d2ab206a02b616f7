import { type Random, randomInteger } from '../../../internal/random.ts';

/** A disk writes a sector completely or not at all. */
export const SECTOR_BYTES = 512;

/** A file: what a reader sees of it, and what of it is left when the power fails. */
export class SimFile {
  /** What a reader finds in it. */
  visible: Uint8Array = new Uint8Array(0);
  /** What is left of it when the power fails. */
  durable: Uint8Array = new Uint8Array(0);
  /** `visible`, with room behind it. */
  #buffer = this.visible;
  /** Changes when more happens to it than an appending; `durable` may be of an earlier version. */
  #version = 0;
  #durableVersion = 0;
  /** Writes in place that are not durable. */
  #unfinished = 0;
  /** Where the newest durable write in place begins. */
  lastWriteAt = 0;
  /** A bit of it has changed by itself. */
  isRotten = false;

  /** Writes bytes from `position` on; zeros fill what lies between it and the end. */
  write(bytes: Uint8Array, position: number): void {
    if (bytes.length === 0) return;
    const { length } = this.visible;
    const isAppended = position >= length;
    const end = position + bytes.length;
    // Others may still look at what was there before.
    if (end > this.#buffer.length || !isAppended) {
      this.#buffer = new Uint8Array((isAppended ? 2 : 1) * Math.max(end, length));
      this.#buffer.set(this.visible);
    }
    this.#buffer.set(bytes, position);
    this.visible = this.#buffer.subarray(0, Math.max(end, length));
    if (!isAppended) this.#version += 1;
  }

  /**
   * Writes in place. It is durable once the returned function is called, and `bytes` must not
   * change before; a power failure leaves any sectors of it until then.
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

  /** Takes everything out of it. */
  empty(): void {
    if (this.visible.length === 0) return;
    this.#show(new Uint8Array(0));
    this.#version += 1;
    this.#unfinished = 0;
  }

  /** Begins a sync: what is in the file now is durable once the returned function is called. */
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
    this.#show(this.visible.slice().fill(0, synced));
  }

  /** What was not synced is gone, or torn. */
  losePower(random: Random): void {
    if (this.#unfinished > 0) this.#show(this.#mixSectors(random));
    else this.#cutTail(random);
    this.durable = this.visible;
    this.#durableVersion = this.#version;
    this.#unfinished = 0;
  }

  /**
   * Any first part of what was appended may have been written. A sector in its middle may be
   * missing, as file systems write sectors in any order.
   */
  #cutTail(random: Random): void {
    const isAnother = this.#version !== this.#durableVersion;
    const synced = isAnother ? 0 : this.durable.length;
    const fresh = Math.max(this.visible.length - synced, 0);
    const kept = random.next() < 0.5 ? 0 : randomInteger(random, 0, fresh);
    const isAsBefore = isAnother && random.next() < 0.5;
    const left = this.visible.slice(0, synced + kept);
    const hole = Math.ceil((synced + kept / 2) / SECTOR_BYTES) * SECTOR_BYTES;
    if (kept % 4 === 1) left.fill(0, hole, hole + SECTOR_BYTES);
    this.#show(isAsBefore ? this.durable : left);
  }

  /** Each sector is the old or the new one, and the file may have grown before them. */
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

  /** Changes one bit, as an old disk does; only in the bytes from `start` to `end`. */
  rot(random: Random, end = this.durable.length, start = 0): void {
    if (end === 0) return;
    const at = randomInteger(random, start, end - 1);
    const bit = 1 << randomInteger(random, 0, 7);
    const rotten = (bytes: Uint8Array): Uint8Array => {
      const copy = bytes.slice();
      copy[at] = (copy[at] ?? 0) ^ bit;
      return copy;
    };
    this.#show(rotten(this.visible));
    this.durable = rotten(this.durable);
    this.isRotten = true;
  }

  /** Loses everything from `length` on, also what was synced. */
  cut(length: number): void {
    this.#show(this.visible.slice(0, length));
    this.durable = this.durable.slice(0, length);
    this.lastWriteAt = Math.min(this.lastWriteAt, length);
  }

  /** Nothing is written over what others may still look at: there is no room behind `bytes`. */
  #show(bytes: Uint8Array): void {
    this.visible = bytes;
    this.#buffer = bytes;
  }
}

/** A file or a directory. */
export type SimEntry = SimFile | SimDirectory;

/** Names that change together, and their new targets; `null` for nothing. */
type Change = readonly (readonly [name: string, entry: SimEntry | null])[];

function apply(names: Map<string, SimEntry>, change: Change): void {
  for (const [name, entry] of change) {
    if (entry === null) names.delete(name);
    else names.set(name, entry);
  }
}

/** A directory: the names in it, and those that are left when the power fails. */
export class SimDirectory {
  /** Its entries, by name. */
  readonly visible = new Map<string, SimEntry>();
  /** What is left in it when the power fails, at least. */
  readonly #durable = new Map<string, SimEntry>();
  /** What was changed since then, in this order. */
  #changes: Change[] = [];

  /** Changes names, all at once. */
  change(...change: Change): void {
    apply(this.visible, change);
    this.#changes.push(change);
  }

  /** True when what has this name now will have it after a power failure. */
  isDurable(name: string): boolean {
    return this.#durable.has(name) && this.#durable.get(name) === this.visible.get(name);
  }

  /** Begins a sync: the names in it now are durable once the returned function is called. */
  sync(): () => void {
    const newest = this.#changes.at(-1);
    return () => {
      const end = newest === undefined ? 0 : this.#changes.indexOf(newest) + 1;
      for (const change of this.#changes.splice(0, end)) apply(this.#durable, change);
    };
  }

  /** Changes reach the disk in their order: some of those that were not synced are lost. */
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

/** An error as the platform makes it. */
export class FileError extends Error {
  /** What went wrong. */
  readonly code: keyof typeof messages;

  constructor(code: keyof typeof messages, path: string) {
    super(`${code}: ${messages[code]}, '${path}'`);
    this.code = code;
  }
}

/** Where a path leads. */
export interface FilePlace {
  /** The directory that it lies in. */
  readonly parent: SimDirectory;
  /** Its name there. */
  readonly name: string;
  /** The file or directory there, if any. */
  readonly entry: SimEntry | undefined;
}

/** The files of a disk, which outlive the processes that write them. */
export class FileTree {
  readonly #root = new SimDirectory();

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
    const { entry } = this.place(path);
    if (entry instanceof SimDirectory) return entry;
    throw new FileError(entry === undefined ? 'ENOENT' : 'ENOTDIR', path);
  }

  /** The file at a path; throws ENOENT, ENOTDIR or EISDIR when there is none. */
  file(path: string): SimFile {
    const { entry } = this.place(path);
    if (entry instanceof SimFile) return entry;
    throw new FileError(entry === undefined ? 'ENOENT' : 'EISDIR', path);
  }

  /** The directory that a path lies in, and its name there. */
  place(path: string): FilePlace {
    const end = path.lastIndexOf('/');
    const parent = this.directory(path.slice(0, Math.max(end, 0)));
    const name = path.slice(end + 1);
    return { parent, name, entry: parent.visible.get(name) };
  }

  /** Renames `from`; an existing file or empty directory at the target is replaced. */
  rename(from: string, to: string): void {
    const source = this.place(from);
    const target = this.place(to);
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

  /** The power fails: what was not synced may be gone. */
  losePower(random: Random): void {
    this.#root.losePower(random);
  }
}
