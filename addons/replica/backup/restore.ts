import { Configuration, type Future, SnapshotVersionMax } from '../../../index.ts';
import { invalidConfig } from '../../../internal/checks.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { Random } from '../../../internal/random.ts';
import { QUORATE } from '../../../internal/text.ts';
import {
  IDENTITY,
  KEY_CURRENT_TERM,
  newestSnapshot,
  RECOVERY,
  readRecord,
  rejectedFuture,
  writeRecord,
} from '../../../raft/internal.ts';
import { newInmemTransport } from '../../../transport/portable.ts';
import type { Backup } from '../../admin/archive/archive.ts';
import { belongsToCluster } from '../membership/replica-identity.ts';
import type { ReplicaStore } from '../options.ts';
import { randomName } from '../random-name.ts';
import { backupState } from './backup-state.ts';

const FIRST_TERM = 1;

/**
 * Writes a backup to an empty store, with a recovery request for the next start. The request is
 * written first, and startup fails until the snapshot is complete, so a crash cannot leave a store
 * that looks empty.
 *
 * @param tokensAbove the new cluster issues only fencing tokens above this value
 */
export async function restoreStore(
  store: ReplicaStore,
  { meta, state }: Pick<Backup, 'meta' | 'state'>,
  random: Random,
  tokensAbove = 0,
): Promise<void> {
  const { snapshots } = store;
  const identity = await readRecord(store, IDENTITY);
  const request = await readRecord(store, RECOVERY);
  const hasCluster = belongsToCluster(identity.clusterID, request !== null && !request.isRestore);
  if (hasCluster || (await store.lastIndex()) > 0 || (await snapshots.list()).length > 0)
    throw notEmptyError('one with data');
  await writeRecord(store, RECOVERY, {
    clusterID: randomName(random),
    hasBegun: false,
    isRestore: true,
  });
  await store.setUint64(KEY_CURRENT_TERM, FIRST_TERM);
  // This snapshot has no members or cluster ID. Startup writes a new one that has both.
  const members = new Configuration();
  const [, trans] = newInmemTransport('');
  const sink = await snapshots.create(
    SnapshotVersionMax,
    meta.index,
    FIRST_TERM,
    members,
    0,
    trans,
  );
  try {
    for await (const chunk of backupState(state, tokensAbove)) await sink.write(chunk);
    await sink.close();
  } catch (error) {
    await sink.cancel();
    throw error;
  }
}

/** A replica was started on the directory of an interrupted restore. */
export class UnfinishedRestoreError extends RaftError {
  constructor() {
    const text = "the backup's snapshot is missing because the restore did not finish";
    super('ERR_STARTUP', `${text}. Run it again: ${QUORATE} restore FILE DIR`);
  }
}

/**
 * Rejects if a pending restore or recovery is unsafe to complete: the restore is unfinished, or
 * this replica is not an initial voter. Only an initial voter knows how many voters the new
 * cluster must wait for.
 */
export async function checkRecovery(store: ReplicaStore, isInitialVoter: boolean): Promise<void> {
  const request = await readRecord(store, RECOVERY);
  if (request?.isRestore && (await newestSnapshot(store.snapshots)) === null) {
    throw new UnfinishedRestoreError();
  }
  if (request === null || isInitialVoter) return;
  throw invalidConfig(
    'a restored or recovered replica must be an initial voter: give all replicas the same peers ' +
      'or the same discover.expect',
  );
}

/** Returns the error for a restore that would overwrite data. */
export function notEmptyError(got: string): RaftError {
  const advice = `use a new directory, or run "${QUORATE} reset DIR"`;
  return new RaftError('ERR_CANT_BOOTSTRAP', `expected an empty directory, got ${got}: ${advice}`);
}

/** Replaces `replica.raft.restore()`, which would roll back sessions and locks that are in use. */
export function rejectLiveRestore(): Future<void> {
  const advice = `create a new cluster with "${QUORATE} restore FILE DIR" (docs/replicas/backup-and-restore.md#restore-replicas)`;
  const text = `cannot restore into a running replica: ${advice}`;
  return rejectedFuture(new RaftError('ERR_INVALID_ARGUMENT', text));
}
