import { type LogStore, LogType, type SnapshotStore } from '../../index.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { reasonOf } from '../../raft/internal.ts';

/** True if the log shows that no command changed the state after entry `from`, up to entry `to`. */
async function hasNoCommands(logs: LogStore, from: number, to: number): Promise<boolean> {
  for (let index = from + 1; index <= to; index += 1) {
    if ((await logs.getLog(index)).type === LogType.LogCommand) return false;
  }
  return true;
}

/**
 * Resolves if a snapshot has failed for lack of space, and a backup can use the last one instead.
 *
 * @param index the entry whose state the backup must have; `null` if it may be stale
 * @param stale how the caller can ask for a stale backup
 */
export async function assertLastSnapshotServes(
  error: Error,
  { logs, snapshots }: { readonly logs: LogStore; readonly snapshots: SnapshotStore },
  index: number | null,
  stale: string,
): Promise<void> {
  const [last] = reasonOf(error).code === 'ERR_STORE_FULL' ? await snapshots.list() : [];
  if (last === undefined) throw error;
  if (index === null || (await hasNoCommands(logs, last.index, index))) return;
  const advice = `add disk space, try another server, or ${stale} to save its last snapshot`;
  throw new RaftError('ERR_STORE_FULL', `${error.message}: ${advice}`, { cause: error });
}
