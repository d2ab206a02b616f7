/** The archive in which Consul and Nomad keep a snapshot; see `docs/formats.md`. */
import { createHash } from 'node:crypto';
import { pipeline, Readable, type Transform } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import { RaftError } from '../../internal/raft-error.ts';
import { Configuration } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { decodeSnapshotMeta, encodeSnapshotMeta } from '../../snapshot/file/snapshot-meta-codec.ts';
import type { Backup, BackupInfo } from './backup.ts';
import { badArchive, TarReader, tarEnd, tarHeader, tarPadding } from './tar.ts';

const META = 'meta.json';
const STATE = 'state.bin';
const SUMS = 'SHA256SUMS';
const MAX_SMALL_FILE_BYTES = 1024 * 1024;

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/**
 * The bytes of an archive. It reads the state as they are asked for, and rejects with
 * `ERR_SNAPSHOT_SIZE` if that has another size than `meta` says.
 */
export function writeArchive(backup: Backup): AsyncGenerator<Uint8Array, void> {
  return through(tarOf(backup), createGzip);
}

/**
 * Gives the backup in an archive to `use`, and closes `source` when that has ended. The checksums
 * are compared at the end of the state. Rejects with `ERR_BAD_BACKUP`, or as `source` does.
 */
export async function readArchive<T>(
  source: AsyncIterable<Uint8Array>,
  use: (backup: Backup) => Promise<T>,
): Promise<T> {
  const unpacked = gunzip(source);
  try {
    return await use(await backupIn(new TarReader(unpacked)));
  } finally {
    await unpacked.return();
  }
}

async function backupIn(tar: TarReader): Promise<Backup> {
  const text = await tar.smallFile(META, MAX_SMALL_FILE_BYTES);
  const info = decodeInfo(text.toString());
  return { ...info, state: checkedState(tar, info.meta.size, sha256(text)) };
}

async function* through(
  source: AsyncIterable<Uint8Array>,
  newTransform: () => Transform,
): AsyncGenerator<Uint8Array, void> {
  // An error of either stream destroys the last one, whose reader then gets it.
  yield* pipeline(Readable.from(source, { objectMode: false }), newTransform(), () => {});
}

async function* gunzip(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  try {
    yield* through(source, createGunzip);
  } catch (error) {
    if (!String(Object(error).code).startsWith('Z_')) throw error;
    throw badArchive(`bytes that gzip refuses: ${asError(error).message}`, error);
  }
}

async function* tarOf(backup: Backup): AsyncGenerator<Uint8Array, void> {
  const { meta, time, state } = backup;
  const fileOf = (name: string, bytes: Uint8Array): Uint8Array =>
    Buffer.concat([tarHeader(name, bytes.length, time), bytes, tarPadding(bytes.length)]);
  const text = Buffer.from(encodeInfo(backup));
  yield Buffer.concat([fileOf(META, text), tarHeader(STATE, meta.size, time)]);
  const hash = createHash('sha256');
  let sizeBytes = 0;
  for await (const chunk of state) {
    hash.update(chunk);
    sizeBytes += chunk.length;
    // A copy: gzip reads it later, and the state may use its buffer again.
    yield Buffer.from(chunk);
  }
  if (sizeBytes !== meta.size) {
    throw new RaftError('ERR_SNAPSHOT_SIZE', `expected ${meta.size} bytes, got ${sizeBytes}`);
  }
  const sums = Buffer.from(`${sha256(text)}  ${META}\n${hash.digest('hex')}  ${STATE}\n`);
  yield Buffer.concat([tarPadding(sizeBytes), fileOf(SUMS, sums), tarEnd()]);
}

async function* checkedState(
  tar: TarReader,
  expectedBytes: number,
  metaSum: string,
): AsyncGenerator<Uint8Array, void> {
  const sizeBytes = await tar.header(STATE);
  if (sizeBytes !== expectedBytes) {
    throw badArchive(`a ${STATE} of ${sizeBytes} bytes in place of ${expectedBytes}`);
  }
  const hash = createHash('sha256');
  for await (const chunk of tar.content(sizeBytes)) {
    hash.update(chunk);
    yield chunk;
  }
  const lines = (await tar.smallFile(SUMS, MAX_SMALL_FILE_BYTES)).toString().split('\n');
  for (const [name, sum] of Object.entries({ [META]: metaSum, [STATE]: hash.digest('hex') })) {
    if (!lines.includes(`${sum}  ${name}`)) throw badArchive(`a ${name} with a wrong checksum`);
  }
  // Vault adds SHA256SUMS.sealed, which only its own key opens.
  await tar.skipRest();
}

/** Go's `SnapshotMeta` as JSON, without members, and with a few more keys that Go skips. */
function encodeInfo({ meta, cluster, time, isStale }: BackupInfo): string {
  const members = { peers: null, configuration: new Configuration(), configurationIndex: 0 };
  const text = encodeSnapshotMeta({ meta: { ...meta, ...members }, crc: null });
  const { CRC: _, MetaCRC: __, ...fields } = JSON.parse(text);
  const stale = isStale === true && { Stale: true };
  return `${JSON.stringify({ ...fields, ClusterName: cluster, Time: time, ...stale })}\n`;
}

function decodeInfo(text: string): BackupInfo {
  try {
    const { meta } = decodeSnapshotMeta(text);
    const { ClusterName: cluster = '', Time, Stale } = JSON.parse(text);
    // Archives of Consul and Nomad do not say their time.
    const time = new Date(Time ?? 0);
    if (typeof cluster === 'string' && !Number.isNaN(time.getTime())) {
      return { meta, cluster, time, ...(Stale === true && { isStale: true }) };
    }
  } catch (error) {
    throw badArchive(asError(error).message, error);
  }
  throw badArchive(`a ${META} with a wrong ClusterName or Time`);
}
