import { ErrLogNotFound } from '../../errors.ts';
import { isRangeReading, type Log, type LogStore } from '../../ports/log.ts';
import { NODE_LIMITS } from '../shared/node-limits.ts';

/**
 * Reads the next batch of a scan from `first` to `last`: as many entries as one store read returns,
 * and at least one. On disk, reading a few hundred entries costs about the same as reading one.
 */
export async function scanLog(
  logs: LogStore,
  first: number,
  last: number,
  { scanBatchEntries, scanBatchBytes } = NODE_LIMITS,
): Promise<readonly Log[]> {
  if (!isRangeReading(logs)) return [await logs.getLog(first)];
  let end = last;
  if (last - first >= scanBatchEntries) end = first + scanBatchEntries - 1;
  const entries = await logs.getLogRange(first, end, scanBatchBytes);
  if (entries.length === 0) throw ErrLogNotFound;
  return entries;
}
