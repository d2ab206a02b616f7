import { LogType } from '../../../index.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { NEEDED_SNAPSHOT, readCheckpoint } from '../../../raft/internal.ts';
import type { StoredData } from '../../admin/reset/stored-data.ts';
import { decodeEntry, isReplicaEntry } from '../commands/entry.ts';
import { SnapshotReader } from '../commands/snapshot-format.ts';
import { CLUSTER_NAME } from '../peers/cluster-name.ts';

/** Reads a snapshot's `isOpen` flag; `null` if it is corrupt or not a replica snapshot. */
async function readIsOpen(bytes: AsyncIterable<Uint8Array>): Promise<boolean | null> {
  const reader = new ReleasableReader(bytes);
  const header = readCheckpoint(reader).then(({ rest }) => new SnapshotReader(rest).header());
  return header
    .then(
      ({ isOpen }) => isOpen,
      () => null,
    )
    .finally(() => reader.release());
}

/**
 * True if a replica's history is complete and lacks the `opened` entry that finishes the bootstrap.
 * Commands follow that entry, so the replica cannot have acknowledged any.
 */
export async function isBootstrapIncomplete(data: StoredData): Promise<boolean> {
  const { snapshot } = data;
  if (snapshot === null && (await data.record(CLUSTER_NAME)) === '') return false;
  if (snapshot !== null && (await readIsOpen(data.open(snapshot))) !== false) return false;
  let last = snapshot?.index ?? 0;
  for await (const { index, type, data: bytes } of data.entries()) {
    if (index > last + 1) return false;
    if (index <= last) continue;
    last = index;
    if (type !== LogType.LogCommand) continue;
    if (!isReplicaEntry(bytes) || ['opened', 'command'].includes(decodeEntry(bytes).kind))
      return false;
  }
  return last >= (await data.record(NEEDED_SNAPSHOT)).index;
}
