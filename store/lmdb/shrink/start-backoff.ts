/**
 * Keeps a copy that always fails from delaying every start. A node writes as soon as it has started,
 * so a copy that is too slow for one start is of no use, and is likely to be too slow for the next.
 * This counts starts instead of time, because any time may pass between two of them.
 */
import { stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FILE_MODE } from '../../../internal/files/modes.ts';
import { remove } from '../../../internal/files/node-file-system.ts';
import { UNSHRUNK_FILE } from '../../data-files.ts';

/** The file's length is the count, so that it needs no free block and cannot be malformed. */
export async function readUnshrunkStarts(directory: string): Promise<number> {
  return (await stat(join(directory, UNSHRUNK_FILE)).catch(() => null))?.size ?? 0;
}

/** Never rejects, and does not sync: a lost count only means an earlier attempt. */
export async function writeUnshrunkStarts(directory: string, count: number): Promise<void> {
  const path = join(directory, UNSHRUNK_FILE);
  try {
    if (count === 0) return await remove(path);
    await writeFile(path, '', { flag: 'a', mode: FILE_MODE });
    await truncate(path, count);
  } catch {}
}

/** True for the 1st, 4th, 16th, 64th and so on of the starts that find the file too large. */
export function isAttemptDue(unshrunkStarts: number): boolean {
  return Math.log2(unshrunkStarts + 1) % 2 === 0;
}
