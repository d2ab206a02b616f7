import { parseProposedClusterID } from '../../core/identity/cluster-id.ts';
import type { ProposedClusterID } from '../../core/shared/state-parts.ts';
import type { TermIndex } from '../../core/shared/term-index.ts';
import { ErrLogNotFound, hasCode } from '../../errors.ts';
import { isConfigurationTracking, type Log, type LogStore } from '../../ports/log.ts';
import { scanLog } from '../log/scan-log.ts';
import type { NodeLimits } from '../shared/node-limits.ts';

/** The snapshot replaces these entries, so one that is lost or corrupt must not stop a startup. */
async function unlessUnreadable(read: () => Promise<readonly Log[]>): Promise<readonly Log[]> {
  try {
    return await read();
  } catch (error) {
    if (error === ErrLogNotFound || hasCode(error, 'ERR_STORE_CORRUPT')) return [];
    throw error;
  }
}

/** Reads the entries from `first` to `last`, or at least those that are not commands. */
async function* readEntries(logs: LogStore, first: number, last: number, limits?: NodeLimits) {
  const readOne = (index: number) => unlessUnreadable(async () => [await logs.getLog(index)]);
  if (isConfigurationTracking(logs)) {
    for (const index of await logs.getTrackedIndexes()) {
      if (index >= first && index <= last) yield await readOne(index);
    }
    return;
  }
  for (let index = first; index <= last;) {
    const batch = await unlessUnreadable(() => scanLog(logs, index, last, limits));
    const entries = batch.length > 0 ? batch : await readOne(index);
    yield entries;
    index += Math.max(entries.length, 1);
  }
}

/**
 * Looks for a cluster ID in the entries that a snapshot from Go covers. A Go leader may still send
 * them to an empty server, which would adopt that ID. Entries before a gap may be uncommitted.
 */
export async function findCoveredClusterID(
  { logs, limits }: { readonly logs: LogStore; readonly limits?: NodeLimits },
  terms: TermIndex,
  snapshotIndex: number,
): Promise<ProposedClusterID | null> {
  if (terms.termAt(snapshotIndex) === undefined) return null;
  const first = terms.firstContiguousIndex;
  for await (const entries of readEntries(logs, first, snapshotIndex, limits)) {
    const found = entries.values().map(parseProposedClusterID).find(Boolean);
    if (found) return found;
  }
  return null;
}
