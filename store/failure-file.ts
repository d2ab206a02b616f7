import { constants, type FileHandle, open, readFile, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8 } from '../internal/bytes.ts';
import { objectOf, readNumber, readString } from '../internal/readers.ts';
import type { NodeFailure } from '../raft/node-status.ts';
import type { DiskReport } from '../raft/ports/log.ts';

/** Says why the node has stopped, in the directory of the store. */
export const FAILURE_FILE = 'failure';

/** The file always has this size, so a full disk has room for the reason. */
const FILE_BYTES = 4096;
const MEASUREMENT_INTERVAL_MS = 1000;
const SPACE = 0x20;

const readFailure = objectOf<NodeFailure>({
  code: readString,
  summary: readString,
  detail: readString,
  entry: readString,
  timeMs: readNumber,
});

/** One line of JSON, filled with spaces; a text that does not fit loses its end. */
function encode(failure: NodeFailure | null): Uint8Array {
  const bytes = new Uint8Array(FILE_BYTES).fill(SPACE);
  if (failure === null) return bytes;
  for (let length = FILE_BYTES; ; length >>= 1) {
    const cut = (_: string, value: unknown) =>
      typeof value === 'string' ? value.slice(0, length) : value;
    const line = utf8(`${JSON.stringify(failure, cut)}\n`);
    if (line.length > FILE_BYTES) continue;
    bytes.set(line);
    return bytes;
  }
}

/** The failure in the directory of a store; `null` if the file is blank, missing or damaged. */
export async function readFailureFile(directory: string): Promise<NodeFailure | null> {
  try {
    const text = await readFile(join(directory, FAILURE_FILE), 'utf8');
    const failure = readFailure('failure', JSON.parse(text));
    return Number.isNaN(new Date(failure.timeMs).getTime()) ? null : failure;
  } catch {
    return null;
  }
}

/** The {@link DiskReport} of a store in a directory. */
export class FailureFile implements DiskReport {
  readonly #directory: string;
  readonly #file: FileHandle;
  readonly #isOurs: () => boolean;
  #failure: NodeFailure | null = null;
  #freeBytes: number | null = null;
  #nextMeasurementMs = 0;
  #writing: Promise<void> = Promise.resolve();

  private constructor(directory: string, file: FileHandle, isOurs: () => boolean) {
    this.#directory = directory;
    this.#file = file;
    this.#isOurs = isOurs;
  }

  /**
   * Opens the file, or makes it at its full size.
   *
   * @param isOurs false once another process has opened the directory
   */
  static async open(directory: string, isOurs: () => boolean): Promise<FailureFile> {
    const found = await readFailureFile(directory);
    const handle = await open(join(directory, FAILURE_FILE), constants.O_RDWR | constants.O_CREAT);
    const file = new FailureFile(directory, handle, isOurs);
    file.#failure = found;
    if (found === null) await file.#write(null).catch(() => {});
    await file.#measure();
    return file;
  }

  /** The last measurement; the next one runs in the background, because a disk may hang. */
  freeBytes(): number | null {
    if (performance.now() >= this.#nextMeasurementMs) void this.#measure();
    return this.#freeBytes;
  }

  async #measure(): Promise<void> {
    this.#nextMeasurementMs = Number.POSITIVE_INFINITY;
    const disk = await statfs(this.#directory).catch(() => null);
    this.#freeBytes = disk === null || disk.blocks === 0 ? null : disk.bavail * disk.bsize;
    this.#nextMeasurementMs = performance.now() + MEASUREMENT_INTERVAL_MS;
  }

  lastFailure(): NodeFailure | null {
    return this.#failure && { ...this.#failure };
  }

  keepFailure(failure: NodeFailure | null): Promise<void> {
    if (failure === null && this.#failure === null) return this.#writing;
    const kept = failure && { ...failure };
    this.#failure = kept;
    // A disk that takes no write at all loses the reason; the log of the process still has it.
    this.#writing = this.#writing
      .then(() => this.#write(kept))
      .then(() => this.#file.datasync())
      .catch(() => {});
    return this.#writing;
  }

  /** Waits for the write in progress, and closes the file. */
  async close(): Promise<void> {
    await this.#writing;
    await this.#file.close();
  }

  async #write(failure: NodeFailure | null): Promise<void> {
    if (this.#isOurs()) await this.#file.write(encode(failure), 0, FILE_BYTES, 0);
  }
}
