import { randomUUID } from 'node:crypto';
import { humanizeBytes, humanizeCount, QUORATE } from '../../../internal/text.ts';
import { asError, hasCode } from '../../../raft/internal.ts';
import { parseSnapshotName } from '../../../snapshot/internal.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { freeFrameOf } from '../../admin/protocol/frames.ts';
import { BARRIER, END_STREAM, OPEN_BACKUP, READ_BACKUP } from '../../admin/requests/backup.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { STREAM_EXPIRY_MS } from '../../admin/requests/stream-slot.ts';
import type { Connection, Recipient } from '../connection.ts';
import { assertLeaderHasAdminAPI } from '../members/view.ts';
import { survey } from '../survey.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { PIPE, saveBackup, withProgress } from './pipes.ts';

/** Timeout for a server to write or load its entire state. */
export const FULL_STATE_TIMEOUT_MS = 30 * 60_000;
const END_STREAM_MS = 2000;

/** A server and the status it reported. */
export interface IdentifiedServer extends Recipient {
  readonly status: AdminStatus;
}

/** Fetches a server's ID and status. */
export async function identifyServer(
  connection: Connection,
  to: Recipient,
): Promise<IdentifiedServer> {
  const status = await connection.call(to, STATUS, null);
  return { id: status.id, address: to.address, status };
}

/**
 * Returns the leader known to `server`. Throws, with `instead` as the advice, if the leader has no
 * admin API.
 */
export async function resolveLeader(
  connection: Connection,
  server: IdentifiedServer,
  instead: string,
): Promise<Recipient | undefined> {
  const { leader, members } = server.status;
  if (leader === server.id) return server;
  // The survey tells the connection which members can relay requests to the leader.
  const found = await survey(connection, server.address);
  assertLeaderHasAdminAPI(found, leader, instead);
  return members.find(({ id }) => id === leader);
}

/** Calls `use` with a new stream ID, then ends the stream so the server can accept another. */
export async function withStream<T>(
  connection: Connection,
  server: Recipient,
  use: (stream: string) => Promise<T>,
): Promise<T> {
  const stream = randomUUID();
  try {
    return await use(stream);
  } finally {
    // If this fails, the stream expires.
    await connection.call(server, END_STREAM, stream, END_STREAM_MS).catch(() => {});
  }
}

const staleAdvice = (id: string): string => `add --stale to save what ${id} has applied`;

function staleStateError(exit: Exit, { id }: IdentifiedServer, reason: string): Failure {
  const advice = `do: try another server, or ${staleAdvice(id)}`;
  return new Failure(
    exit,
    `No backup was taken: ${id} may be missing writes. ${reason}\n${advice}`,
  );
}

/** Commits a barrier and returns its index, which is after all earlier writes. */
async function commitBarrier(connection: Connection, server: IdentifiedServer): Promise<number> {
  const leader = await resolveLeader(connection, server, staleAdvice(server.id));
  if (leader === undefined) throw staleStateError(Exit.NoWrites, server, 'It has no known leader.');
  try {
    return await connection.call(leader, BARRIER, server.status.clusterID, STREAM_EXPIRY_MS);
  } catch (error) {
    if (hasCode(error, 'ERR_PERMISSION_DENIED') || hasCode(error, 'ERR_UNAUTHENTICATED'))
      throw error;
    const reason = `The leader ${leader.id} did not commit a barrier: ${asError(error).message}`;
    throw staleStateError(Exit.NoWrites, server, reason);
  }
}

async function* readBackupChunks(
  connection: Connection,
  server: Recipient,
  stream: string,
): AsyncGenerator<Uint8Array, void> {
  for (let offset = 0; ;) {
    const chunk = await connection.call(server, READ_BACKUP, { stream, offset }, STREAM_EXPIRY_MS);
    if (chunk.length === 0) return;
    offset += chunk.length;
    yield chunk;
    // The archive has copied it.
    freeFrameOf(chunk);
  }
}

/**
 * Warns about log entries missing from the backup. A server applies only entries that it knows are
 * committed.
 */
function missingEntriesWarning({ id, status }: IdentifiedServer, index: number): string {
  if (index >= status.lastIndex) return '';
  const entries = `${humanizeCount(index + 1)} to ${humanizeCount(status.lastIndex)}`;
  const advice = `do: keep the data directory of ${id}; \`${QUORATE} recover\` keeps them`;
  return `\nIt also lacks entries ${entries}, which ${id} has in its log.\n${advice}`;
}

/**
 * Saves a running server's state as an archive. Unless `isStale` is set, it includes every write
 * committed before the call. The file is renamed into place once complete.
 *
 * @returns a summary to print
 */
export async function download(
  connection: Connection,
  server: IdentifiedServer,
  file: string,
  isStale = false,
): Promise<string> {
  const startMs = Date.now();
  const index = isStale ? null : await commitBarrier(connection, server);
  const { clusterID, clusterName: cluster } = server.status;
  return withStream(connection, server, async (stream) => {
    const opened = await connection
      .call(server, OPEN_BACKUP, { stream, index }, FULL_STATE_TIMEOUT_MS)
      .catch((error: unknown) => {
        const isBehind = hasCode(error, 'ERR_READ_TIMEOUT');
        throw isBehind ? staleStateError(Exit.Problem, server, 'It is behind the leader.') : error;
      });
    // A stale backup may come from an old snapshot.
    const takenMs = isStale ? parseSnapshotName(opened.id)?.wallMs : undefined;
    await saveBackup(file, {
      meta: { ...opened, ...(clusterID !== '' && { clusterID }) },
      cluster,
      time: new Date(takenMs ?? startMs),
      isStale,
      state: withProgress('saving', opened.size, readBackupChunks(connection, server, stream)),
    });
    const what = `${humanizeBytes(opened.size)} of state up to entry ${humanizeCount(opened.index)}`;
    const where = file === PIPE ? 'standard output' : file;
    const age = isStale
      ? `STALE: it may be missing writes that ${server.id} has not seen`
      : 'checksums verified';
    const saved = `saved ${what} from ${server.id} to ${where}; ${age}`;
    return isStale ? saved + missingEntriesWarning(server, opened.index) : saved;
  });
}
