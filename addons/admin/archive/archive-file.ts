import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { invalidArgument } from '../../../internal/checks.ts';
import {
  remove,
  rename,
  syncDirectory,
  writeBulkFile,
} from '../../../internal/files/node-file-system.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import { type Backup, readArchive } from './archive.ts';

async function* readFileChunks(path: string): AsyncGenerator<Uint8Array, void> {
  if ((await stat(path)).isDirectory()) {
    const advice = `to back up a data directory, run "${cliCommand('backup', path, 'FILE')}"`;
    const text = `expected a backup file, got the directory ${path}: ${advice}`;
    throw invalidArgument(text);
  }
  yield* createReadStream(path);
}

/** {@link readArchive} for a file. Rejects with `ERR_INVALID_ARGUMENT` for a directory. */
export function readArchiveFile<T>(path: string, use: (backup: Backup) => Promise<T>): Promise<T> {
  return readArchive(readFileChunks(path), use);
}

/** Reads the whole state, which verifies the checksums. */
export async function checkBackup({ state }: Pick<Backup, 'state'>): Promise<void> {
  for await (const _ of state);
}

/** Writes an archive atomically (write, fsync, verify, rename), readable only by its owner. */
export async function writeArchiveFile(
  path: string,
  archive: AsyncIterable<Uint8Array>,
): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    await remove(temporary, { recursive: false });
    await writeBulkFile(temporary, archive, { flags: 'wx' });
    await readArchiveFile(temporary, checkBackup);
    await rename(temporary, path);
  } catch (error) {
    await remove(temporary, { recursive: false });
    throw error;
  }
  await syncDirectory(dirname(path));
}
