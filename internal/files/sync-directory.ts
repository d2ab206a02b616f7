import { isError } from '../shapes.ts';

/** An open directory that can be synced. */
export interface Directory {
  sync(): Promise<void>;
  close(): Promise<void>;
}

/**
 * Errors that mean "this directory cannot be synced", not "the disk has failed": the process may
 * enter but not list it (EACCES, EPERM), or the file system does not support it (network shares,
 * Windows).
 */
const NOT_OFFERED: readonly unknown[] = [
  'EACCES',
  'EPERM',
  'EISDIR',
  'EBADF',
  'EINVAL',
  'ENOSYS',
  'ENOTSUP',
  'EOPNOTSUPP',
];

/**
 * Makes the names in a directory durable: a synced file is lost if its name is not. If that is not
 * supported, does nothing: refusing to start would not help, and file systems with a journal write
 * a name no later than the synced file. Rejects when the disk fails.
 */
export async function syncDirectory(openDirectory: () => Promise<Directory>): Promise<void> {
  try {
    const directory = await openDirectory();
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  } catch (error) {
    const code = isError(error) && 'code' in error ? error.code : undefined;
    if (!NOT_OFFERED.includes(code)) throw error;
  }
}
