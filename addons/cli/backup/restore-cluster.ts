import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import { freeBuffer } from '../../../internal/memory/free-buffer.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import { printable, QUORATE } from '../../../internal/text.ts';
import { asError } from '../../../raft/internal.ts';
import { nullIfMissing } from '../../../store/internal.ts';
import { readArchiveFile } from '../../admin/archive/archive-file.ts';
import { statusesOf } from '../../admin/diagnosis/status-responses.ts';
import { formatClusterID } from '../../admin/format-cluster-id.ts';
import { IS_UNUSED, OPEN_UPLOAD, RESTORE, WRITE_UPLOAD } from '../../admin/requests/restore.ts';
import { rechunk, STREAM_EXPIRY_MS } from '../../admin/requests/stream-slot.ts';
import { REPLICA_RUNBOOKS } from '../../admin/runbooks.ts';
import type { Connection } from '../connection.ts';
import { survey } from '../survey.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { requireConfirmation, type Terminal } from '../terminal/terminal.ts';
import {
  download,
  FULL_STATE_TIMEOUT_MS,
  type IdentifiedServer,
  identifyServer,
  resolveLeader,
  withStream,
} from './download.ts';
import { formatOrigin, type InspectedBackup, inspect } from './inspect.ts';
import { isStream, withProgress } from './pipes.ts';

const POLL_MS = 250;

function adviceForReplicas(clusterID: string): string {
  return `These are replicas: restoring them creates a new cluster.
current cluster ID: ${printable(formatClusterID(clusterID))}
do: check the backup before you stop any replica: ${QUORATE} inspect FILE
do: follow ${REPLICA_RUNBOOKS.restore}`;
}

/** Flags for restoring into a running cluster. */
export interface RestoreFlags {
  readonly yes?: boolean;
  readonly fromCluster?: string;
  readonly saveTo?: string;
  readonly skipSave?: boolean;
}

function restoreRejected(reason: string, exit: Exit = Exit.Problem): Failure {
  return new Failure(exit, `Nothing was changed. ${reason}`);
}

async function findLeader(connection: Connection, address: string): Promise<IdentifiedServer> {
  const server = await identifyServer(connection, { id: '', address });
  if (server.status.isReplica) throw restoreRejected(adviceForReplicas(server.status.clusterID));
  const leader = await resolveLeader(
    connection,
    server,
    "restore from that server's application code",
  );
  if (leader !== undefined) return identifyServer(connection, leader);
  throw restoreRejected(
    `${server.id} has no known leader.\ndo: ${cliCommand('status', address)}`,
    Exit.NoWrites,
  );
}

async function assertCompatible(
  connection: Connection,
  leader: IdentifiedServer,
  backup: InspectedBackup,
  { fromCluster }: RestoreFlags,
): Promise<void> {
  if (backup.isReplicaBackup)
    throw restoreRejected('The backup was taken from replicas, but these are Raft nodes.');
  const origin = printable(backup.meta.clusterID ?? 'unknown');
  if (fromCluster === origin) return;
  if (fromCluster !== undefined) {
    throw restoreRejected(`The backup is from cluster ${origin}, not ${fromCluster}.`);
  }
  const { clusterID } = leader.status;
  if (origin === clusterID || (await connection.call(leader, IS_UNUSED, null))) return;
  const reason =
    clusterID === ''
      ? 'This cluster has data but no ID, so the origin of the backup cannot be checked.'
      : `The backup is from cluster ${origin}. This is cluster ${clusterID}, which has data.`;
  throw restoreRejected(
    `${reason}\ndo: check the file and address; if both are correct, add --from-cluster ${origin}`,
  );
}

/** Uploads the state and returns its CRC-32. The archive reader verifies it at end of stream. */
async function upload(
  connection: Connection,
  leader: IdentifiedServer,
  stream: string,
  path: string,
): Promise<number> {
  await connection.call(leader, OPEN_UPLOAD, { stream, clusterID: leader.status.clusterID });
  return readArchiveFile(path, async ({ meta, state }) => {
    let crc = 0;
    for await (const bytes of withProgress('uploading', meta.size, rechunk(state))) {
      await connection.call(leader, WRITE_UPLOAD, { stream, bytes }, STREAM_EXPIRY_MS);
      crc = crc32(bytes, 0, bytes.length, crc);
      freeBuffer(bytes);
    }
    return crc;
  });
}

/** Uploads the backup and requests the restore, without retries. Returns an index after it. */
function replaceState(
  connection: Connection,
  leader: IdentifiedServer,
  path: string,
  { meta: { version, index, size } }: InspectedBackup,
): Promise<number> {
  return withStream(connection, leader, async (stream) => {
    const crc = await upload(connection, leader, stream, path).catch((error: unknown) => {
      throw restoreRejected(`The upload failed: ${asError(error).message}`, Exit.CannotRun);
    });
    const response = await connection
      .call(leader, RESTORE, { stream, version, index, size, crc }, FULL_STATE_TIMEOUT_MS)
      .catch((error: unknown) => {
        const text =
          `UNKNOWN  The state may or may not have been replaced: ${asError(error).message}\n` +
          `do: wait until "${QUORATE} status" shows a leader, then restore again`;
        throw new Failure(Exit.Unknown, text);
      });
    if (response.rejection !== null)
      throw restoreRejected(`${leader.id} rejected the restore: ${response.rejection}`);
    return response.index;
  });
}

/** Waits until every responding member has applied `index`, and prints the result. */
async function awaitMembers(
  connection: Connection,
  terminal: Terminal,
  address: string,
  { status: { members, unfound } }: IdentifiedServer,
  index: number,
): Promise<void> {
  const endMs = Date.now() + FULL_STATE_TIMEOUT_MS;
  for (let round = 0; ; round += 1) {
    const statuses = statusesOf(await survey(connection, address));
    const finished = new Map(statuses.map(({ id, fsmIndex }) => [id, fsmIndex]));
    const ids = members.map(({ id }) => id);
    const behind = ids.filter((id) => (finished.get(id) ?? index) < index).join(', ');
    if (behind === '') {
      for (const id of ids.filter((one) => !finished.has(one))) {
        const when = unfound.includes(id) ? 'once it has joined again' : 'if needed';
        terminal.print(
          `${id} did not report a status. The leader will send it the backup ${when}.`,
        );
      }
      const have = ids.filter((id) => finished.has(id));
      return terminal.print(`ok: restored; applied on ${have.join(', ') || 'a majority'}`);
    }
    if (Date.now() > endMs) {
      const text = `Restored, but not yet on ${behind}.\ndo: ${cliCommand('status', address)}`;
      throw new Failure(Exit.Problem, text);
    }
    if (round === 4) terminal.note(`restored on a majority; waiting for ${behind}`);
    await sleep(POLL_MS);
  }
}

async function chooseSaveFile(flags: RestoreFlags): Promise<string> {
  const now = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '');
  const { saveTo = `before-restore-${now}.tar.gz` } = flags;
  // This is the only copy, and we cannot tell whether a pipe's reader has stored it.
  if (isStream(saveTo) || (await stat(saveTo).catch(nullIfMissing)) !== null) {
    throw restoreRejected(`--save-to needs the name of a new file, got ${saveTo}`, Exit.CannotRun);
  }
  return saveTo;
}

function saveCurrentState(
  connection: Connection,
  leader: IdentifiedServer,
  file: string,
): Promise<string> {
  return download(connection, leader, file).catch((error: unknown) => {
    const [reason] = asError(error).message.split('\n');
    const exit = error instanceof Failure ? error.exit : Exit.CannotRun;
    const advice =
      'fix the cause, or choose another file with --save-to. ' +
      'To discard the current state without a copy, add --skip-save';
    throw restoreRejected(`The current state could not be saved: ${reason}\ndo: ${advice}`, exit);
  });
}

/** Replaces the state of a running cluster of Raft nodes with the archive at `path`. */
export async function restoreCluster(
  connection: Connection,
  terminal: Terminal,
  path: string,
  address: string,
  flags: RestoreFlags,
): Promise<void> {
  const leader = await findLeader(connection, address);
  const backup = await readArchiveFile(path, inspect);
  await assertCompatible(connection, leader, backup, flags);
  const saveTo = flags.skipSave ? null : await chooseSaveFile(flags);
  const { clusterID, members } = leader.status;
  const ids = members.map(({ id }) => id).join(', ');
  const cluster = clusterID === '' ? 'this cluster' : `cluster ${clusterID}`;
  terminal.print(`This backup replaces ALL data in ${cluster} (${ids}):`);
  for (const line of formatOrigin(backup)) terminal.print(`  ${line}`);
  terminal.print(
    saveTo === null
      ? 'The current state is NOT saved, so the restore cannot be undone.'
      : `The current state is saved to ${saveTo} first. Writes during the upload are lost.`,
  );
  await requireConfirmation(terminal, flags, 'Replace the data?');
  if (saveTo !== null) terminal.print(await saveCurrentState(connection, leader, saveTo));
  const index = await replaceState(connection, leader, path, backup);
  await awaitMembers(connection, terminal, address, leader, index);
}
