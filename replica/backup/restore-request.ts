import { rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readArchiveFile } from '../../operator/archive/archive-file.ts';
import { nullIfMissing } from '../../store/data-files.ts';
import type { RestoreRequest } from '../runner-parts.ts';

/** The archive that `quorate restore` leaves in a data directory. */
export const REQUEST_FILE = 'restore.tar.gz';

/**
 * The request in the directory `data`, or else that of the option `restore`. The file of the option
 * is not looked at here: it may be gone, and is needed only to found a cluster.
 */
export async function findRestoreRequest({
  data,
  restore,
}: {
  readonly data?: string;
  readonly restore?: string;
}): Promise<RestoreRequest | null> {
  const left = data === undefined ? null : join(data, REQUEST_FILE);
  const found = left === null ? null : await stat(left).catch(nullIfMissing);
  if (left !== null && found !== null) {
    const source = `${REQUEST_FILE} of ${found.size} bytes in its directory`;
    return {
      source,
      read: (use) => readArchiveFile(left, use),
      drop: () => rm(left, { force: true }),
    };
  }
  if (restore === undefined) return null;
  const source = `the option restore, ${basename(restore)}`;
  return { source, read: (use) => readArchiveFile(restore, use), drop: async () => {} };
}
