import { QUORATE } from '../../internal/text.ts';
import { RECOVERY } from '../../raft/internal.ts';
import type { Advice } from '../admin/diagnosis/diagnosis-types.ts';
import { REPLICA_RUNBOOKS } from '../admin/runbooks.ts';
import type { DataPaths } from '../admin/stored/data-paths.ts';
import { listSnapshots } from '../admin/stored/read-snapshots.ts';
import { readStoredRecord } from '../admin/stored/read-store.ts';

/** An operation that will run at the next start, with advice for the operator. */
export interface Pending {
  readonly what: string;
  readonly advice: readonly Advice[];
}

/** A server cannot start on a directory in this state. */
export const UNFINISHED_RESTORE: Pending = {
  what: 'A restore into this directory did not finish.',
  advice: [`run it again: ${QUORATE} restore FILE DIR`],
};

const RESTORE: Pending = {
  what: 'A restore is pending in this directory: the next start creates a new cluster from the backup.',
  advice: [
    `if the old cluster is gone, continue with ${REPLICA_RUNBOOKS.restore}`,
    `if the old cluster works, discard the backup so this replica can join: ${QUORATE} reset DIR`,
  ],
};

const RECOVER: Pending = {
  what: 'At its next start, this server becomes the only member of a new cluster.',
  advice: [`start it, or cancel the recovery: ${QUORATE} recover DIR --cancel`],
};

/** Returns a directory's pending restore or recovery, or `null`. */
export async function readPending(places: DataPaths): Promise<Pending | null> {
  const request = await readStoredRecord(places.stores, RECOVERY);
  if (request === null) return null;
  if (request.isRestore !== true) {
    return request.hasBegun ? { ...RECOVER, advice: ['start it'] } : RECOVER;
  }
  return (await listSnapshots(places.snapshots)).length > 0 ? RESTORE : UNFINISHED_RESTORE;
}
