import { fstatSync, statSync } from 'node:fs';
import { mkdtemp, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { isatty } from 'node:tty';
import { FILE_MODE } from '../../../internal/files/modes.ts';
import {
  borrowBulkFile,
  readChunks,
  remove,
  writeBulkFile,
} from '../../../internal/files/node-file-system.ts';
import { humanizeBytes } from '../../../internal/text.ts';
import { type Backup, readArchive, writeArchive } from '../../admin/archive/archive.ts';
import { checkBackup, writeArchiveFile } from '../../admin/archive/archive-file.ts';
import { Exit, Failure } from '../terminal/exit.ts';

/** The file argument that means standard input or output. */
export const PIPE = '-';
const DESCRIPTOR = /^\/(dev\/std(in|out)|(dev|proc\/self)\/fd\/\d+)$/;
const CLEAR_LINE = '\r\u001B[K';

/** Throws if an archive would be read from or written to a TTY. */
export function assertNotTTY(stream: { readonly isTTY?: boolean }): void {
  if (stream.isTTY !== true) return;
  throw new Failure(
    Exit.CannotRun,
    'cannot stream a backup through a terminal: use a pipe or file',
  );
}

/** True for a pipe, device or file descriptor, which cannot be reread or atomically replaced. */
export function isStream(file: string): boolean {
  if (file === PIPE || DESCRIPTOR.test(file)) return true;
  const found = statSync(file, { throwIfNoEntry: false });
  return found !== undefined && (found.isFIFO() || found.isCharacterDevice());
}

/** True if `file` refers to the CLI's standard output. */
export function isStandardOutput(file: string): boolean {
  if (file === PIPE) return true;
  const found = statSync(file, { throwIfNoEntry: false });
  const own = fstatSync(1);
  return isStream(file) && found?.dev === own.dev && found.ino === own.ino;
}

/** Opens a file for which {@link isStream} is true. */
export function readStream(file: string): AsyncIterable<Uint8Array> {
  if (file !== PIPE && file !== '/dev/stdin') return readChunks(file);
  assertNotTTY(process.stdin);
  return process.stdin;
}

/** Writes an archive chunk by chunk, and checks the bytes that were written. */
async function writeChecked(
  archive: AsyncIterable<Uint8Array>,
  write: (chunk: Uint8Array) => Promise<void>,
): Promise<void> {
  async function* written(): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of archive) {
      await write(chunk);
      yield chunk;
    }
  }
  await readArchive(written(), checkBackup);
}

/** Writes an archive to a descriptor that was redirected to a regular file. */
async function writeRedirected(archive: AsyncIterable<Uint8Array>, fd: number): Promise<void> {
  const output = borrowBulkFile(fd);
  try {
    await writeChecked(archive, (chunk) => output.write(chunk));
    await output.sync();
  } finally {
    await output.close();
  }
}

function writeStandardOutput(chunk: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(chunk, (error) => (error ? reject(error) : resolve()));
  });
}

/** Writes a backup archive to a file or stream. */
export async function saveBackup(file: string, backup: Backup): Promise<void> {
  const archive = writeArchive(backup);
  if (!isStream(file)) return writeArchiveFile(file, archive);
  if (isStandardOutput(file)) {
    // `process.stdout` ignores short writes when redirected to a file.
    if (fstatSync(1).isFile()) return writeRedirected(archive, 1);
    // The callback of `write` gets the same error.
    process.stdout.once('error', () => {});
    return writeChecked(archive, writeStandardOutput);
  }
  const stream = await open(file, 'w', FILE_MODE);
  try {
    assertNotTTY({ isTTY: isatty(stream.fd) });
    if (fstatSync(stream.fd).isFile()) await writeRedirected(archive, stream.fd);
    else await writeChecked(archive, (chunk) => stream.writeFile(chunk));
  } finally {
    await stream.close();
  }
}

/** Calls `use` with a path that can be read several times: a stream is copied to a file. */
export async function withFile<T>(file: string, use: (path: string) => Promise<T>): Promise<T> {
  if (!isStream(file)) return use(file);
  const directory = await mkdtemp(join(tmpdir(), 'quorate-'));
  try {
    const path = join(directory, 'backup.tar.gz');
    await writeBulkFile(path, readStream(file));
    return await use(path);
  } finally {
    await remove(directory);
  }
}

/**
 * Yields the chunks, showing progress on standard error if it is a TTY. We avoid clack's progress
 * bar because it exits with 0 on Ctrl-C, which would signal a successful backup.
 */
export async function* withProgress(
  action: string,
  totalBytes: number,
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const show = (text: string): unknown =>
    process.stderr.isTTY && process.stderr.write(CLEAR_LINE + text);
  let doneBytes = 0;
  try {
    for await (const chunk of chunks) {
      doneBytes += chunk.length;
      show(`${action} ${humanizeBytes(doneBytes)} of ${humanizeBytes(totalBytes)}`);
      yield chunk;
    }
  } finally {
    show('');
  }
}
