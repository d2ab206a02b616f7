import { mkdir, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { printable } from '../../../internal/log/printable.ts';
import { backupState } from '../../../replica/backup/backup-state.ts';
import { REQUEST_FILE } from '../../../replica/backup/restore-request.ts';
import { nullIfMissing, syncDirectory } from '../../../store/data-files.ts';
import { writeArchive } from '../../archive/archive.ts';
import { checkBackup, readArchiveFile, writeArchiveFile } from '../../archive/archive-file.ts';
import { LOST_AND_FOUND, NotADataDirectory } from '../../stored/places.ts';

/** An earlier request is replaced, so the command can be repeated. */
const ALLOWED_NAMES = [LOST_AND_FOUND, REQUEST_FILE, `${REQUEST_FILE}.tmp`];

/**
 * Checks a backup of replicas, and leaves it in the empty `directory` for the next start.
 *
 * @param backup the path of an archive
 * @param tokensAbove all tokens of the new cluster are above this one
 * @returns the lines to print
 * @throws NotADataDirectory if `directory` is not empty; `ERR_BAD_BACKUP` or
 *   `ERR_MALFORMED_SNAPSHOT` for anything but a whole backup of replicas. Nothing is changed then
 */
export async function requestRestore(
  backup: string,
  directory: string,
  tokensAbove?: number,
): Promise<string[]> {
  const names = (await readdir(directory).catch(nullIfMissing)) ?? [];
  const other = names.find((name) => !ALLOWED_NAMES.includes(name));
  if (other !== undefined) {
    throw new NotADataDirectory(`expected an empty directory, got ${directory} with ${other}`);
  }
  await readArchiveFile(backup, checkBackup);
  // Without its locks, and with another token, the state has another size.
  const info = await readArchiveFile(backup, async ({ state, ...info }) => {
    let size = 0;
    for await (const chunk of backupState(state, tokensAbove)) size += chunk.length;
    return { ...info, meta: { ...info.meta, size } };
  });
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await syncDirectory(dirname(directory));
  await readArchiveFile(backup, ({ state }) => {
    const archive = writeArchive({ ...info, state: backupState(state, tokensAbove) });
    return writeArchiveFile(join(directory, REQUEST_FILE), archive);
  });
  const { index, clusterID = 'unknown' } = info.meta;
  const cluster = info.cluster === '' ? clusterID : `${info.cluster} (${clusterID})`;
  return [
    `the backup is whole: cluster ${printable(cluster)}, up to entry ${index}`,
    `writes after ${info.time.toISOString()} are lost; jobs of once since then may run again`,
    ...(info.isStale === true ? ['the backup is STALE: the same may hold for earlier ones'] : []),
    `ok: start the replica on ${directory}, and all others on empty directories`,
  ];
}
