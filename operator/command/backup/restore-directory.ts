import { createReadStream } from 'node:fs';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { printable } from '../../../internal/log/printable.ts';
import { openState } from '../../../raft/durable/open-state.ts';
import { backupState } from '../../../replica/backup/backup-state.ts';
import { REQUEST_FILE } from '../../../replica/backup/restore-request.ts';
import { archiveOf } from '../../../replica/backup/take-backup.ts';
import { ageOf } from '../../../snapshot/snapshot-name.ts';
import { nullIfMissing, syncDirectory } from '../../../store/data-files.ts';
import { stateIn, writeArchive } from '../../archive/archive.ts';
import { checkBackup, readArchiveFile, writeArchiveFile } from '../../archive/archive-file.ts';
import type { BackupInfo } from '../../archive/backup.ts';
import { badArchive } from '../../archive/tar.ts';
import { findPlaces, LOST_AND_FOUND, NotADataDirectory } from '../places.ts';
import { isStoredCheckpoint, ONLY_A_CHECKPOINT, readSnapshots } from '../read-snapshots.ts';

/** A backup that was checked, and how to get its archive. */
interface Source {
  readonly info: BackupInfo;
  readonly archive: () => AsyncIterable<Uint8Array>;
}

/** An earlier request is replaced, so the command can be repeated. */
const ALLOWED_NAMES = [LOST_AND_FOUND, REQUEST_FILE, `${REQUEST_FILE}.tmp`];

async function checkFile(path: string): Promise<Source> {
  await readArchiveFile(path, checkBackup);
  const info = await readArchiveFile(path, async ({ state, ...info }) => {
    await checkBackup({ state: backupState(state) });
    return info;
  });
  return { info, archive: () => createReadStream(path) };
}

/** The newest snapshot in a directory that `quorate backup` has filled. */
async function checkDirectory(path: string): Promise<Source> {
  const { snapshots, store } = await findPlaces(path);
  if (snapshots === null || store !== null) {
    const got = store === null ? 'no snapshot' : 'the data of a server: see "quorate recover"';
    throw new NotADataDirectory(`expected a backup in ${path}, got ${got}`);
  }
  const { good, bad } = await readSnapshots(snapshots);
  const [[meta], [damaged]] = [good, bad];
  if (damaged !== undefined) throw badArchive(`${damaged.path}: ${damaged.error.message}`);
  if (meta === undefined) throw badArchive(`no snapshot in ${snapshots}`);
  if (await isStoredCheckpoint(join(snapshots, meta.id))) {
    throw new NotADataDirectory(`expected a backup in ${path}, got ${ONLY_A_CHECKPOINT}`);
  }
  const read = (): AsyncIterable<Uint8Array> =>
    createReadStream(join(snapshots, meta.id, 'state.bin'));
  await checkBackup({ state: backupState(read()) });
  const info = { meta, cluster: '', time: new Date(ageOf(meta.id)?.wallMs ?? 0) };
  const only = { list: () => [meta], open: () => ({ meta, reader: read() }) };
  const open = () => openState(null, only, { convert: backupState });
  return { info, archive: () => archiveOf(open, (one) => writeArchive({ ...info, ...one })) };
}

/** The same backup, whose locks go on above a token. The size of its state may change. */
async function* withTokensAbove(
  token: number,
  { info, archive }: Source,
): AsyncGenerator<Uint8Array, void> {
  const read = (): AsyncIterable<Uint8Array> => backupState(stateIn(archive()), token);
  let size = 0;
  for await (const chunk of read()) size += chunk.length;
  yield* writeArchive({ ...info, meta: { ...info.meta, size }, state: read() });
}

/**
 * Checks a backup of replicas, and leaves it in the empty `directory` for the next start.
 *
 * @param backup an archive, or a directory that `quorate backup` has filled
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
  const check = (await stat(backup)).isDirectory() ? checkDirectory : checkFile;
  const source = await check(backup);
  const { info } = source;
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await syncDirectory(dirname(directory));
  const archive =
    tokensAbove === undefined ? source.archive() : withTokensAbove(tokensAbove, source);
  await writeArchiveFile(join(directory, REQUEST_FILE), archive);
  const { index, clusterID = 'unknown' } = info.meta;
  const cluster = info.cluster === '' ? clusterID : `${info.cluster} (${clusterID})`;
  return [
    `the backup is whole: cluster ${printable(cluster)}, up to entry ${index}`,
    `writes after ${info.time.toISOString()} are lost; jobs of once since then may run again`,
    ...(info.isStale === true ? ['the backup is STALE: the same may hold for earlier ones'] : []),
    `ok: start the replica on ${directory}, and all others on empty directories`,
  ];
}
