import { dirname, join } from 'node:path';
import { decodeConfiguration, type Log, LogType } from '../../../index.ts';
import {
  asError,
  NEEDED_SNAPSHOT,
  parseRecord,
  type SnapshotEnd,
  stableRecord,
} from '../../../raft/internal.ts';
import {
  type Corruption,
  decodeUint64,
  LOG_DIRECTORY,
  openerOf,
  type StoredBlock,
  StoreReader,
  throwUnlessCorruption,
} from '../../../store/internal.ts';
import { NotADataDirectory } from './data-paths.ts';
import { type Finding, remedyFor } from './findings.ts';

/** The library's other stable keys with versioned JSON values. Application keys are opaque. */
const VERSIONED_KEYS = [
  'CampaignGuard',
  'ClusterID',
  'ClusterName',
  'Databases',
  'FormerMembers',
  'KnownServers',
  'MachineVersions',
  'Recovery',
  'Restoring',
].map((name) => stableRecord(name, () => null, null));

/** A contiguous, inclusive range of indexes. */
interface Range {
  readonly first: number;
  last: number;
}

/** A range of entries in one term. */
interface Run extends Range {
  readonly term: number;
}

/** The readable content of a store. */
export interface StoredLog {
  /** Where the entries are: the data file, or the segment directory of a WAL store. */
  readonly entriesPath: string;
  /** The data file that holds the term and the vote. */
  readonly stablePath: string;
  /** The number of entries, including corrupt ones. */
  readonly entries: number;
  /** The bounds of the log, including corrupt entries; 0 if it is empty. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The commit index that was stored with the last entry; 0 if it is unknown. */
  readonly commitIndex: number;
  /** Oldest first; two neighbors differ in term or have a gap between them. */
  readonly runs: readonly Run[];
  /** The ranges of the corrupt records and blocks. */
  readonly unreadable: readonly Range[];
  /** `null` when it cannot be read. */
  readonly currentTerm: number | null;
  readonly voteTerm: number;
  /** The snapshot for which entries were last deleted. */
  readonly neededSnapshot: SnapshotEnd;
  /** True when the file changed while it was read. */
  readonly isInUse: boolean;
}

/** @param index the last corrupt entry, if the store can still be opened */
type Report = (where: string, error: unknown, index?: number) => void;

/** The entries that were read so far. */
class EntriesRead {
  readonly runs: Run[] = [];
  readonly unreadable: Range[] = [];
  entries = 0;
  firstIndex = 0;
  lastIndex = 0;
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  add({ first, last, read }: StoredBlock, path: string): void {
    this.entries += last - first + 1;
    this.firstIndex ||= first;
    this.lastIndex = last;
    try {
      for (const log of read()) this.#addEntry(log, path);
    } catch (error) {
      this.#addUnreadable({ first, last }, path, error);
    }
  }

  #addEntry({ index, term, type, data }: Log, path: string): void {
    const run = this.runs.at(-1);
    if (run !== undefined && run.term === term && run.last === index - 1) run.last = index;
    else this.runs.push({ first: index, last: index, term });
    try {
      if (type === LogType.LogConfiguration) decodeConfiguration(data ?? new Uint8Array());
    } catch (error) {
      this.#addUnreadable({ first: index, last: index }, path, error);
    }
  }

  #addUnreadable({ first, last }: Range, path: string, error: unknown): void {
    this.unreadable.push({ first, last });
    const where = first === last ? `index ${last}` : `indexes ${first} to ${last}`;
    this.#report(`${path}, ${where}`, error, last || undefined);
  }
}

async function readStableValues(store: StoreReader, path: string, report: Report) {
  let currentTerm: number | null = 0;
  let voteTerm = 0;
  let neededSnapshot = NEEDED_SNAPSHOT.initial;
  for await (const { name, read } of store.values()) {
    const what = `stable key ${JSON.stringify(name)}`;
    try {
      const bytes = read();
      const versioned = VERSIONED_KEYS.find((one) => one.name === name);
      if (versioned !== undefined && bytes.length > 0) parseRecord(versioned, bytes);
      if (name === NEEDED_SNAPSHOT.name) neededSnapshot = parseRecord(NEEDED_SNAPSHOT, bytes);
      if (name === 'CurrentTerm') currentTerm = decodeUint64(bytes, what);
      if (name === 'LastVoteTerm') voteTerm = decodeUint64(bytes, what);
    } catch (error) {
      report(path, error);
      if (name === 'CurrentTerm') currentTerm = null;
    }
  }
  return { currentTerm, voteTerm, neededSnapshot };
}

/**
 * Reads and verifies every record of a store without modifying it.
 *
 * @param path the LMDB data file
 * @param found called for each problem
 * @throws NotADataDirectory if the file belongs to another program; any error that does not
 *   indicate corruption
 */
export async function readLog(
  path: string,
  found: (finding: Finding) => void,
): Promise<StoredLog | null> {
  let isIntact = true;
  const onCorruption = ({ path: where, error, index }: Corruption): void => {
    isIntact = false;
    found({ where, what: error.message, remedy: remedyFor(error), index });
  };
  const report: Report = (where, error, index) => {
    throwUnlessCorruption(error);
    onCorruption({ path: where, error: asError(error), index });
  };
  const store = await StoreReader.open(path, onCorruption);
  if (store === null) return null;
  try {
    const pageError = await store.findPageError();
    const format = await store.format();
    // A running node may have reused the page that held the format.
    if (format === '' && isIntact && pageError === null && !(await store.hasChanged())) {
      throw new NotADataDirectory(`${path} is another program's database, not a quorate store`);
    }
    let commitIndex = openerOf(format) === null ? 0 : await store.commitIndex();
    const read = new EntriesRead(report);
    for await (const block of store.blocks()) {
      read.add(block, block.path ?? path);
      commitIndex = block.commitIndex ?? commitIndex;
    }
    const { entries, firstIndex, lastIndex, runs, unreadable } = read;
    const terms = await readStableValues(store, path, report);
    await store.checkIsNewest();
    // Never report a file as intact if the store would fail to open it.
    if (isIntact && pageError !== null) report(path, pageError);
    const isInUse = await store.hasChanged();
    const isWAL = openerOf(format) === 'newWALStore';
    const entriesPath = isWAL ? join(dirname(path), LOG_DIRECTORY) : path;
    return {
      entriesPath,
      stablePath: path,
      entries,
      firstIndex,
      lastIndex,
      commitIndex,
      runs,
      unreadable,
      ...terms,
      isInUse,
    };
  } finally {
    await store.close();
  }
}
