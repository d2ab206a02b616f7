/** A file that is being written from its beginning. */
export interface WritableFile {
  /** Appends all bytes. The caller may reuse them once this has resolved. */
  write(bytes: Uint8Array): Promise<void>;
  /** Resolves when everything written is on the disk. */
  sync(): Promise<void>;
  /** Releases the file. A second time it does nothing. */
  close(): Promise<void>;
}

/** A file that is being read. It stays readable when its name is removed meanwhile. */
export interface ReadableFile {
  /** Its length in bytes. */
  size(): Promise<number>;
  /** Fills `into` from `position` on; resolves with the bytes read, 0 at the end. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Releases the file. A second time it does nothing. */
  close(): Promise<void>;
}

/** A file that is read and written in place. */
export interface EditableFile extends ReadableFile {
  /**
   * Writes all bytes at `position`. Resolves when they are on the disk. Rejects if the file has not
   * been at its path for a second.
   */
  write(bytes: Uint8Array, position: number): Promise<void>;
}

/** One name in a directory. */
export interface DirectoryEntry {
  /** Without the directory. */
  readonly name: string;
  /** False for a file, and for anything else. */
  readonly isDirectory: boolean;
}

/**
 * The file operations that stores need. A simulation can cut the power between any two calls; what
 * is not synced may be lost then. Every method rejects with the platform's own error.
 */
export interface FileSystem {
  /** One path out of its parts. */
  join(...parts: string[]): string;
  /** Makes a directory and its missing parents, all durable; one that exists is no error. */
  makeDirectory(path: string): Promise<void>;
  /** What is in a directory, in any order. */
  list(path: string): Promise<DirectoryEntry[]>;
  /** Creates a file, or empties the one that exists. */
  create(path: string): Promise<WritableFile>;
  /** Opens a file that exists. */
  open(path: string): Promise<ReadableFile>;
  /** Gives a file or directory another name, at once or not at all. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, or a directory with all it holds; one that does not exist is no error. */
  remove(path: string): Promise<void>;
  /** Resolves when the names in a directory are on the disk. */
  syncDirectory(path: string): Promise<void>;
  /** @internal True if a reader of this process keeps the directory from being renamed. */
  isHeld?(directory: string): boolean;
}

/** A disk whose files can be written in place, as a log needs it. */
export interface EditableFileSystem extends FileSystem {
  /** Opens a file for reading and writing in place; makes an empty one when there is none. */
  edit(path: string): Promise<EditableFile>;
}
