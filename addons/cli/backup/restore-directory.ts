import { printable, QUORATE } from '../../../internal/text.ts';
import { hasCode } from '../../../raft/internal.ts';
import { readArchiveFile } from '../../admin/archive/archive-file.ts';
import { labelAdvice } from '../../admin/diagnosis/advice.ts';
import { REPLICA_RUNBOOKS } from '../../admin/runbooks.ts';
import { restoreReplica } from '../../replica/backup/restore-replica.ts';
import { refusal } from '../terminal/exit.ts';
import { inspect } from './inspect.ts';

const NEXT_STEP = `never start another replica on its old data. Continue with ${REPLICA_RUNBOOKS.restore}`;

/**
 * Verifies a replica backup and stages it in the empty `directory` for the next start. Throws a
 * `Failure` for a Raft node backup, and propagates errors from `restoreReplica`.
 *
 * @param backup the path of an archive
 * @param tokensAbove exclusive lower bound for the new cluster's fencing tokens
 * @returns the lines to print
 */
export async function restoreDirectory(
  backup: string,
  directory: string,
  tokensAbove = 0,
): Promise<string[]> {
  await restoreReplica({ backup, data: directory, tokensAbove }).catch(async (error: unknown) => {
    if (!hasCode(error, 'ERR_MALFORMED_SNAPSHOT')) throw error;
    if ((await readArchiveFile(backup, inspect)).isReplicaBackup) throw error;
    const advice = `start the nodes and pass an address: ${QUORATE} restore FILE HOST:PORT`;
    throw refusal(
      'the backup is from Raft nodes; only replica backups can be restored into a directory',
      advice,
    );
  });
  const info = await readArchiveFile(backup, async (opened) => opened);
  const { index, clusterID = 'unknown' } = info.meta;
  const cluster = info.cluster === '' ? clusterID : `${info.cluster} (${clusterID})`;
  return [
    `the backup is valid: cluster ${printable(cluster)}, up to entry ${index}`,
    `writes after ${info.time.toISOString()} are lost; once() jobs completed since then may run again`,
    ...(info.isStale === true
      ? ['the backup is STALE: earlier writes and jobs may be affected too']
      : []),
    `ok: restored into ${directory}`,
    labelAdvice(NEXT_STEP),
  ];
}
