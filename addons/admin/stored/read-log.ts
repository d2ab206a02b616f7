import { readdir, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { decodeConfiguration, type Log, LogType } from '../../../index.ts';
import { bytesEqual, utf8ToString } from '../../../internal/bytes.ts';
import { nodeFileSystem } from '../../../internal/files/node-file-system.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import {
  asError,
  NEEDED_SNAPSHOT,
  parseRecord,
  type SnapshotEnd,
  stableRecord,
} from '../../../raft/internal.ts';
import {
  checkManifestIsCurrent,
  checkNoPreviousStore,
  checkPages,
  checkSegmentEnd,
  checksumSeed,
  checkTransaction,
  corrupt,
  decodeManifest,
  decodeRecord,
  decodeSummary,
  decodeUint64,
  decodeValue,
  FORMAT_KEY,
  frameAt,
  KEY_SEGMENTS,
  LOG_DIRECTORY,
  type ManifestEntry,
  nextSector,
  nullIfMissing,
  openerOf,
  PageReader,
  readSegment,
  readWatermark,
  type SegmentEnd,
  STORE_FORMATS,
  type StoredBlock,
  storedBlocks,
  type Watermark,
} from '../../../store/internal.ts';
import { NotADataDirectory } from './data-paths.ts';
import { type Finding, remedyFor, throwUnlessCorruption } from './findings.ts';

/** The library's other stable keys with versioned JSON values. Application keys are opaque. */
const VERSIONED_KEYS = [
  'CampaignGuard',
  'CampaignIndex',
  'ClusterID',
  'ClusterName',
  'Databases',
  'FormerMembers',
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
  /** The number of entries, including corrupt ones. */
  readonly entries: number;
  /** The bounds of the log, including corrupt entries; 0 if it is empty. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The commit index that was stored with the last entry; 0 if it is unknown. */
  readonly commitIndex: number;
  /** Oldest first; two neighbours differ in term or have a gap between them. */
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

/**
 * Checks the store format and, for a log kept in LMDB, its summary. Returns the summary's commit
 * index, or 0 if there is none.
 *
 * @param isConsistent whether the file's page structure is consistent
 * @throws NotADataDirectory if a consistent file belongs to another program
 */
async function checkRoot(file: PageReader, isConsistent: boolean, report: Report): Promise<number> {
  const records = new Map<string, Uint8Array>();
  for await (const { key, record } of file.root((error) => report('', error))) {
    records.set(utf8ToString(key), record);
  }
  const format = records.get(FORMAT_KEY);
  if (format === undefined) {
    // A running node may have reused the page.
    if (!isConsistent || records.size === 0 || (await file.hasChanged())) return 0;
    const text = `${file.path} is another program's database, not a quorate store`;
    throw new NotADataDirectory(text);
  }
  const found = utf8ToString(format);
  if (openerOf(found) === null) {
    const known = Object.values(STORE_FORMATS);
    const text = `its format is ${JSON.stringify(found)}, expected "${known.join('" or "')}"`;
    report('', new RaftError('ERR_STORE_FORMAT', text));
    return 0;
  }
  try {
    const { done: hasNoEntries } = await file.database('logs', () => {}).next();
    return hasNoEntries ? 0 : decodeSummary((key) => records.get(key)).commitIndex;
  } catch (error) {
    report('', error);
    return 0;
  }
}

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

  add({ first, last, read }: StoredBlock): void {
    this.entries += last - first + 1;
    this.firstIndex ||= first;
    this.lastIndex = last;
    try {
      for (const log of read()) this.#addEntry(log);
    } catch (error) {
      this.#addUnreadable({ first, last }, error);
    }
  }

  #addEntry({ index, term, type, data }: Log): void {
    const run = this.runs.at(-1);
    if (run !== undefined && run.term === term && run.last === index - 1) run.last = index;
    else this.runs.push({ first: index, last: index, term });
    try {
      if (type === LogType.LogConfiguration) decodeConfiguration(data ?? new Uint8Array());
    } catch (error) {
      this.#addUnreadable({ first: index, last: index }, error);
    }
  }

  #addUnreadable({ first, last }: Range, error: unknown): void {
    this.unreadable.push({ first, last });
    const where = first === last ? `index ${last}` : `indexes ${first} to ${last}`;
    this.#report(where, error, last || undefined);
  }
}

/** An entry as stored in a log segment. */
interface SegmentEntry {
  readonly file: string;
  readonly index: number;
  readonly record: Uint8Array;
  /** The seed of its checksum. */
  readonly seed: number;
  /** The commit index when the entry was written. */
  readonly commitIndex: number;
}

/**
 * Reads the log of a store of either type. Each entry in a log segment counts as a block of one
 * entry, and comes with the commit index at the time it was written.
 *
 * @param reportSegment called for corruption in segment files
 */
export async function* blocksOnDisk(
  file: PageReader,
  report: Report,
  acknowledged?: SegmentEnd,
  reportSegment = report,
): AsyncGenerator<StoredBlock & { readonly commitIndex?: number }, void> {
  yield* storedBlocks(file, (error) => report('', error));
  for await (const entry of segmentEntries(file, report, acknowledged, reportSegment)) {
    const { index, record, seed, commitIndex } = entry;
    const read = () => [decodeRecord(index, record, seed)];
    yield { first: index, last: index, commitIndex, read };
  }
}

/** Reads the entries in a store's log segments. An LMDB store has none. */
export async function* segmentEntries(
  file: PageReader,
  report: Report,
  acknowledged: SegmentEnd = { segment: '', last: 0 },
  reportSegment = report,
): AsyncGenerator<SegmentEntry, void> {
  for await (const { key, record } of file.database('stable', () => {})) {
    if (!bytesEqual(key, KEY_SEGMENTS)) continue;
    let list: readonly ManifestEntry[] = [];
    try {
      list = decodeManifest(decodeValue(key, record, 'the segment manifest'));
    } catch (error) {
      report('', error);
    }
    const directory = join(dirname(file.path), LOG_DIRECTORY);
    try {
      for (const segment of list) yield* entriesOf(directory, segment, acknowledged, reportSegment);
    } catch (error) {
      reportSegment('', error);
    }
  }
}

/** Reads the valid entries of a segment. */
async function* entriesOf(
  directory: string,
  [name, first, last]: ManifestEntry,
  acknowledged: SegmentEnd,
  report: Report,
): AsyncGenerator<SegmentEntry, void> {
  const file = join(directory, name);
  const seed = checksumSeed(name);
  const read = await readFile(file);
  const bytes = new Uint8Array(read.buffer, read.byteOffset, read.length);
  let end = last;
  if (last === 0) {
    // A crash may leave an incomplete last frame; it was not acknowledged.
    try {
      end = readSegment(file, bytes, seed).last;
    } catch (error) {
      report('', error);
      end = Number.POSITIVE_INFINITY;
    }
  }
  let found = 0;
  // Stops at the last entry: the rest of a torn write can look like earlier entries.
  for (let start = 0, hasLast = false; start < bytes.length && !hasLast; ) {
    const frame = frameAt(bytes, start, seed);
    for (const { index, record } of frame?.entries ?? []) {
      if (index < first || index > end) continue;
      found += 1;
      hasLast ||= index === end;
      yield { file, index, record, seed, commitIndex: frame?.commitIndex ?? 0 };
    }
    start = frame?.end ?? nextSector(start);
  }
  if (last === 0) checkSegmentEnd(file, { segment: name, last: end }, acknowledged);
  const expected = Math.max(first, end) - first + 1;
  if (found === expected || !Number.isFinite(end)) return;
  report(
    '',
    corrupt(file, `expected ${expected} entries starting at index ${first}, found ${found}`),
    last || undefined,
  );
}

async function readStableValues(file: PageReader, report: Report) {
  const numbers: {
    CurrentTerm: number | null;
    LastVoteTerm: number;
    LogSegmentCount: number | null;
  } = {
    CurrentTerm: 0,
    LastVoteTerm: 0,
    LogSegmentCount: 0,
  };
  let neededSnapshot = NEEDED_SNAPSHOT.initial;
  for await (const { key, record } of file.database('stable', (error) => report('', error))) {
    const name = utf8ToString(key);
    const what = `stable key ${JSON.stringify(name)}`;
    try {
      const bytes = decodeValue(key, record, what);
      const versioned = VERSIONED_KEYS.find((one) => one.name === name);
      if (versioned !== undefined && bytes.length > 0) parseRecord(versioned, bytes);
      if (name === NEEDED_SNAPSHOT.name) neededSnapshot = parseRecord(NEEDED_SNAPSHOT, bytes);
      if (name === 'CurrentTerm' || name === 'LastVoteTerm' || name === 'LogSegmentCount') {
        numbers[name] = decodeUint64(bytes, what);
      }
    } catch (error) {
      report('', error);
      if (name === 'CurrentTerm' || name === 'LogSegmentCount') numbers[name] = null;
    }
  }
  const { CurrentTerm: currentTerm, LastVoteTerm: voteTerm, LogSegmentCount: count } = numbers;
  return { currentTerm, voteTerm, neededSnapshot, segments: count };
}

/** Throws if the watermark or the log segments are newer than the data file. */
async function checkIsNewest(file: PageReader, mark: Watermark, segments: number | null) {
  checkTransaction(file.path, file.meta.transaction, mark.transaction);
  const directory = join(dirname(file.path), LOG_DIRECTORY);
  const names = await readdir(directory).catch(() => []);
  if (segments !== null) await checkManifestIsCurrent(nodeFileSystem, directory, names, segments);
}

/**
 * Reads and verifies every record of a store without modifying it.
 *
 * @param path the LMDB data file
 * @param found called for each problem
 */
export async function readLog(
  path: string,
  found: (finding: Finding) => void,
): Promise<StoredLog | null> {
  let isIntact = true;
  const reportIn =
    (file: string): Report =>
    (where, thrown, index) => {
      throwUnlessCorruption(thrown);
      isIntact = false;
      const error = asError(thrown);
      const remedy = remedyFor(error);
      found({
        where: where === '' ? file : `${file}, ${where}`,
        what: error.message,
        remedy,
        index,
      });
    };
  const report = reportIn(path);
  const reportSegment = reportIn(join(dirname(path), LOG_DIRECTORY));
  const watermark = await readWatermark(dirname(path));
  let file: PageReader;
  try {
    const sizeBytes = (await stat(path).catch(nullIfMissing))?.size ?? 0;
    if (sizeBytes === 0) await checkNoPreviousStore(dirname(path), watermark);
    // A node killed while creating its store leaves an empty file.
    if ((await stat(path)).size === 0) return null;
    file = await PageReader.open(path);
  } catch (error) {
    report('', error);
    return null;
  }
  try {
    const pageError = await checkPages(file).then(
      () => null,
      (thrown: unknown) => asError(asError(thrown).cause ?? thrown),
    );
    let commitIndex = await checkRoot(file, pageError === null, report);
    const found = new EntriesRead(report);
    for await (const block of blocksOnDisk(file, report, watermark, reportSegment)) {
      found.add(block);
      commitIndex = block.commitIndex ?? commitIndex;
    }
    const { entries, firstIndex, lastIndex, runs, unreadable } = found;
    const { segments, ...terms } = await readStableValues(file, report);
    await checkIsNewest(file, watermark, segments).catch((error) => report('', error));
    // Never report a file as intact if the store would fail to open it.
    if (isIntact && pageError !== null) report('', pageError);
    const isInUse = await file.hasChanged();
    return { entries, firstIndex, lastIndex, commitIndex, runs, unreadable, ...terms, isInUse };
  } finally {
    await file.close();
  }
}
