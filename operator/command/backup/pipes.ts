import { createWriteStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { pipeline } from 'node:stream/promises';
import { shownBytes } from '../../../internal/log/units.ts';
import { type Backup, readArchive, writeArchive } from '../../archive/archive.ts';
import { checkBackup, writeArchiveFile } from '../../archive/archive-file.ts';
import { Exit, Failure } from '../terminal/exit.ts';

/** In place of a file: standard input or output. */
export const PIPE = '-';
const CLEAR_LINE = '\r\u001B[K';

/** Throws if the bytes of an archive would come from a person, or go to one. */
export function expectPipe(stream: { readonly isTTY?: boolean }): void {
  if (stream.isTTY !== true) return;
  throw new Failure(Exit.CouldNotAsk, `expected a pipe or a file for "${PIPE}", got a terminal`);
}

/** Writes an archive to standard output, and checks the bytes that were written. */
async function writeArchiveToPipe(archive: AsyncIterable<Uint8Array>): Promise<void> {
  // The callback of `write` gets the same error.
  process.stdout.once('error', () => {});
  async function* written(): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of archive) {
      await new Promise<void>((resolve, reject) => {
        process.stdout.write(chunk, (error) => (error ? reject(error) : resolve()));
      });
      yield chunk;
    }
  }
  await readArchive(written(), checkBackup);
}

/** Writes the archive of a backup to a file or to standard output. */
export function saveBackup(file: string, backup: Backup): Promise<void> {
  const archive = writeArchive(backup);
  return file === PIPE ? writeArchiveToPipe(archive) : writeArchiveFile(file, archive);
}

/** Calls `use` with a path that can be read several times: standard input is copied to a file. */
export async function withFile<T>(file: string, use: (path: string) => Promise<T>): Promise<T> {
  if (file !== PIPE) return use(file);
  expectPipe(process.stdin);
  const directory = await mkdtemp(join(tmpdir(), 'quorate-'));
  try {
    const path = join(directory, 'backup.tar.gz');
    await pipeline(process.stdin, createWriteStream(path, { mode: 0o600 }));
    return await use(path);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/**
 * Passes bytes on, and counts them on standard error if that is a terminal. The bar of clack is not
 * used: on Ctrl-C it exits with 0, which here means that the backup is whole.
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
      show(`${action} ${shownBytes(doneBytes)} of ${shownBytes(totalBytes)}`);
      yield chunk;
    }
  } finally {
    show('');
  }
}
