import { errors, type Raft } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { clockOf, hasCode, openState } from '../../../raft/internal.ts';
import { assertLastSnapshotServes } from '../../admin/last-snapshot.ts';
import type { LocalNode } from '../local-node.ts';
import type { RunnerParts } from '../runner-parts.ts';
import { backupState } from './backup-state.ts';

/** The replica components needed to take a backup. */
interface BackupOptions
  extends Pick<RunnerParts, 'cluster' | 'config' | 'logs' | 'snapshots' | 'writeArchive'> {
  readonly node: Readonly<LocalNode>;
  /** Waits until the replica has applied all committed entries. */
  readonly sync: () => Promise<void>;
}

/** See `Replica.backup`. */
export async function takeBackup(options: BackupOptions): Promise<AsyncIterable<Uint8Array>> {
  const { cluster, config, snapshots, writeArchive, node, sync } = options;
  if (writeArchive === null) {
    throw new RaftError('ERR_INVALID_CONFIG', 'a backup needs Node.js: take it on a server');
  }
  const time = new Date(clockOf(config).wallTime().getTime());
  const afterSync = async <T>(work: (raft: Raft) => Promise<T>): Promise<T> => {
    for (;;) {
      await sync();
      const { raft } = node;
      if (raft === null) throw new RaftError('ERR_NOT_STARTED', 'this replica has not started');
      try {
        return await work(raft);
      } catch (error) {
        // The membership changed after the sync. The next sync waits for that change to be applied.
        if (!hasCode(error, 'ERR_SNAPSHOT_TOO_EARLY')) throw error;
      }
    }
  };
  const { access } = await afterSync(async (raft) => {
    // Durable state is read in place, so a checkpoint would only delay the first byte.
    if (raft.access.fullSnapshots !== null) return raft;
    const { fsmIndex } = raft.status();
    const error = await raft.snapshot().error();
    // If nothing is new, the snapshot that this process started from contains every write.
    if (error === null || error instanceof errors.ErrNothingNewToSnapshot) return raft;
    await assertLastSnapshotServes(error, options, fsmIndex, 'run "quorate backup --stale"');
    return raft;
  });
  const open = () => openState(access, snapshots, { convert: backupState });
  // The snapshot is opened only when the first bytes are read.
  return (async function* () {
    const { meta, reader } = await open().catch((error: unknown) => {
      if (hasCode(error, 'ERR_SNAPSHOT_TOO_EARLY')) return afterSync(open);
      throw error;
    });
    const state = new ReleasableReader(reader);
    try {
      yield* writeArchive({ meta, cluster, time, state });
    } finally {
      await state.release();
    }
  })();
}
