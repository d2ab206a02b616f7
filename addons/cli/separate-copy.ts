import { realpath } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { DataPaths } from '../admin/stored/data-paths.ts';
import { isInside, leadsOutside } from '../admin/stored/links.ts';
import { refusal } from './terminal/exit.ts';

/**
 * Refuses a copy that may share files with its original. `cp -a` copies a symbolic link instead of
 * what it leads to, so a reset or recovery of the copy would move or replace the original's files.
 */
export async function assertSeparateCopy(
  directory: string,
  { stores, snapshots }: Omit<DataPaths, 'unreadable'>,
): Promise<void> {
  for (const path of [...stores, ...(snapshots === null ? [] : [snapshots])]) {
    // The operator may have passed the store's or the snapshots' own directory.
    const root = isInside(resolve(directory), dirname(path)) ? directory : dirname(path);
    if (!(await leadsOutside(root, path))) continue;
    throw refusal(
      `${path} leads to ${await realpath(path)}, which may still belong to the original`,
      'copy the directory again with `cp -RLp`, which follows symbolic links. If the other disk ' +
        'is a copy too, mount its directory in place of the link',
    );
  }
}
