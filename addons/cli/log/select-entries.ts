import type { Log } from '../../../index.ts';
import { findGoFiles } from '../../../internal/files/go-stores.ts';
import {
  type EntryExcerpt,
  excerptOf,
  type LogPage,
  READ_LOG,
} from '../../admin/requests/read-log.ts';
import { findDataPaths, findStores, NotADataDirectory } from '../../admin/stored/data-paths.ts';
import { readStoredEntries } from '../../admin/stored/read-store.ts';
import type { Connection } from '../connection.ts';
import { GO_DEPTH, GoDirectory } from '../import/go-directory.ts';

/** Selects `count` entries starting at `from`, or the last `count` if `from` is `null`. */
export interface Selection {
  readonly from: number | null;
  readonly count: number;
}

/** Receives a corruption message. Reading continues afterward. */
type CorruptionHandler = (text: string) => void;

/** Reads entries of a running server, page by page. */
export async function selectFromServer(
  connection: Connection,
  address: string,
  selection: Selection,
): Promise<LogPage> {
  const read = (from: number, count: number): Promise<LogPage> =>
    connection.call({ id: '', address }, READ_LOG, { from, count });
  const { firstIndex, lastIndex } = await read(0, 0);
  const entries: EntryExcerpt[] = [];
  let next = Math.max(selection.from ?? lastIndex - selection.count + 1, firstIndex, 1);
  const last = Math.min(next + selection.count - 1, lastIndex);
  while (next <= last) {
    const page = await read(next, last - next + 1);
    entries.push(...page.entries);
    next = Math.max(next, page.entries.at(-1)?.index ?? last) + 1;
  }
  return { firstIndex, lastIndex, entries };
}

async function* readQuorateEntries(
  path: string,
  onCorruption: CorruptionHandler,
): AsyncGenerator<Log, void> {
  const errors: string[] = [];
  const hasChanged = yield* readStoredEntries(path, (error) => errors.push(error.message));
  // After a few writes, LMDB reuses pages that the reader has yet to visit.
  if (errors.length > 0 && hasChanged) {
    throw new NotADataDirectory(`a node is writing to ${path}: pass its address, or stop it first`);
  }
  for (const text of errors) onCorruption(text);
}

async function* readGoEntries(path: string): AsyncGenerator<Log, void> {
  const directory = new GoDirectory(path);
  try {
    const { logs } = await directory.openStores(() => {});
    yield* logs?.entries() ?? [];
  } finally {
    directory.close();
  }
}

async function* entriesIn(
  directory: string,
  onCorruption: CorruptionHandler,
): AsyncGenerator<Log, void> {
  const isOurs = (await findStores(directory, [])).length > 0;
  if (!isOurs && (await findGoFiles(directory, GO_DEPTH, 'any-name')).length > 0) {
    return yield* readGoEntries(directory);
  }
  const { stores } = await findDataPaths(directory);
  if (stores.length === 0) {
    throw new NotADataDirectory(`${directory} contains only snapshots and no log`);
  }
  for (const path of stores) yield* readQuorateEntries(path, onCorruption);
}

/** Reads entries from a quorate or Go data directory without modifying it. */
export async function selectFromDirectory(
  directory: string,
  { from, count }: Selection,
  onCorruption: CorruptionHandler,
): Promise<LogPage> {
  const entries: EntryExcerpt[] = [];
  let firstIndex = 0;
  let lastIndex = 0;
  for await (const log of entriesIn(directory, onCorruption)) {
    firstIndex ||= log.index;
    lastIndex = log.index;
    if (from !== null && (log.index < from || entries.length === count)) continue;
    entries.push(excerptOf(log));
    if (entries.length > count) entries.shift();
  }
  return { firstIndex, lastIndex, entries };
}
