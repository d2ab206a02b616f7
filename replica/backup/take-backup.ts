import { HeldReader } from '../../internal/held-reader.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { clockOf } from '../../raft/config.ts';
import { Configuration } from '../../raft/configuration.ts';
import { hasCode } from '../../raft/errors.ts';
import type { SnapshotStore } from '../../raft/ports/snapshot.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Timeout } from '../../raft/timeout.ts';
import type { Backup } from '../../snapshot/archive/backup.ts';
import type { RunnerParts } from '../runner-parts.ts';
import { backupState } from './backup-state.ts';

/** What a backup needs of a replica. */
interface Source {
  readonly raft: Raft | null;
  sync(timeout: Timeout): Promise<void>;
}

/** See `Replica.backup`. */
export async function takeBackup(
  replica: Source,
  { cluster = '', config, snapshots, writeArchive }: RunnerParts,
  timeout: Timeout,
): Promise<AsyncIterable<Uint8Array>> {
  if (writeArchive === null) {
    throw new RaftError('ERR_INVALID_CONFIG', 'a backup needs Node.js: take it on a server');
  }
  const time = new Date(clockOf(config).wallTime().getTime());
  for (;;) {
    await replica.sync(timeout);
    if (replica.raft === null)
      throw new RaftError('ERR_NOT_STARTED', 'this replica has not started');
    const error = await replica.raft.snapshot().error();
    if (error === null) break;
    // The members changed after the sync; the next one waits until that is applied.
    if (!hasCode(error, 'ERR_SNAPSHOT_TOO_EARLY')) throw error;
  }
  return archiveOfNewest(snapshots, (backup) => writeArchive({ ...backup, cluster, time }));
}

/**
 * Makes an archive of the newest snapshot of a replica. It opens nothing before the first bytes are
 * asked for. An archive says the size of the state first, so the snapshot is read twice; both
 * readers are opened at once, because a store keeps an open snapshot readable when it deletes it.
 */
export async function* archiveOfNewest(
  store: Pick<SnapshotStore, 'list' | 'open'>,
  write: (backup: Pick<Backup, 'meta' | 'state'>) => AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const [newest] = await store.list();
  if (newest === undefined) throw new RaftError('ERR_NO_SNAPSHOT', 'there is no snapshot');
  const readers: HeldReader[] = [];
  const open = async (): Promise<HeldReader> => {
    const reader = new HeldReader((await store.open(newest.id)).reader);
    readers.push(reader);
    return reader;
  };
  try {
    const [counted, written] = [await open(), await open()];
    let size = 0;
    for await (const chunk of backupState(counted)) size += chunk.length;
    const members = { peers: null, configuration: new Configuration(), configurationIndex: 0 };
    yield* write({ meta: { ...newest, ...members, size }, state: backupState(written) });
  } finally {
    for (const reader of readers) await reader.release();
  }
}
