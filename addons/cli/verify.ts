import { dirname, join } from 'node:path';
import { printable } from '../../internal/text.ts';
import { CORRUPTION_ADVICE, DATABASES_RECORD } from '../../raft/internal.ts';
import { labelAdvice } from '../admin/diagnosis/advice.ts';
import { RUNBOOKS } from '../admin/runbooks.ts';
import {
  assertNotGoDirectory,
  type DataPaths,
  findDataPaths,
  LINK_SNAPSHOTS,
  mtimeFingerprint,
  multipleNodesError,
  NotADataDirectory,
  SNAPSHOTS,
} from '../admin/stored/data-paths.ts';
import { type Finding, remedyAdvice, remedyFor } from '../admin/stored/findings.ts';
import { isLink } from '../admin/stored/links.ts';
import { readLog, type StoredLog } from '../admin/stored/read-log.ts';
import {
  type BadSnapshot,
  readSnapshots,
  type StoredSnapshots,
  skippedAmong,
} from '../admin/stored/read-snapshots.ts';
import { readStoredRecord } from '../admin/stored/read-store.ts';
import { CLUSTER_NAME } from '../replica/peers/cluster-name.ts';
import { readFailure } from './read-failure.ts';
import { readPending, UNFINISHED_RESTORE } from './read-pending.ts';

const NO_STORE = 'log: none; a server cannot start without its log, term and vote';
const IN_A_DATABASE =
  'state: stored in a database, which verify cannot check. The snapshots hold no data, so keep ' +
  'the database with the log. If you reset this server, give it an empty database.';
/** The database's location is not recorded. */
const UNCHECKED =
  'not checked: whether the database is present and intact. All other checks passed';

/** The result of verifying a data directory. */
export interface VerifyResult {
  readonly isGood: boolean;
  /** True if a server can start, which it can despite corrupt entries that a snapshot covers. */
  readonly mayStart: boolean;
  /** True if nothing is wrong with the log, term and vote that a server would need. */
  readonly hasUsableStores: boolean;
  readonly lines: readonly string[];
}

/** Returns the first index at or after `from` that is not in a corrupt record or block. */
function skipUnreadable({ unreadable }: StoredLog, from: number): number {
  let index = from;
  for (const { first, last } of unreadable) if (first <= index && index <= last) index = last + 1;
  return index;
}

/** Checks the order of the entries, and the current term. */
function checkOrder(log: StoredLog, covered: number): Finding[] {
  const found: Finding[] = [];
  const add = (where: string, what: string) => found.push({ where, what, remedy: 'replace-node' });
  log.runs.forEach((run, at) => {
    const before = log.runs[at - 1];
    if (before === undefined) return;
    const missing = skipUnreadable(log, Math.max(before.last, covered) + 1);
    if (missing < run.first) {
      add(
        `${log.entriesPath}, index ${missing}`,
        `missing: the log resumes at ${run.first}, no snapshot covers it`,
      );
    }
    if (run.term < before.term) {
      add(
        `${log.entriesPath}, index ${run.first}`,
        `its term ${run.term} is below ${before.term}, the term before it`,
      );
    }
  });
  const lastTerm = Math.max(0, ...log.runs.map(({ term }) => term));
  // Without a readable current term, this check is skipped.
  const currentTerm = log.currentTerm ?? Number.POSITIVE_INFINITY;
  if (currentTerm < lastTerm) {
    add(
      `${log.stablePath}, CurrentTerm`,
      `term ${currentTerm} is below ${lastTerm}, the term of an entry`,
    );
  }
  if (log.voteTerm > currentTerm) {
    add(
      `${log.stablePath}, LastVoteTerm`,
      `term ${log.voteTerm} is ahead of the current term ${currentTerm}`,
    );
  }
  return found;
}

function hasEntry(log: StoredLog, { index, term }: StoredLog['neededSnapshot']): boolean {
  return log.runs.some((run) => run.term === term && run.first <= index && index <= run.last);
}

/** Checks that the log continues the newest valid snapshot. */
function checkContinuity(
  snapshotsPath: string,
  log: StoredLog,
  snapshots: StoredSnapshots,
): Finding[] {
  const found: Finding[] = [];
  const add = (where: string, what: string, isSnapshotFault = false) =>
    found.push({ where, what, remedy: 'replace-node', isSnapshotFault });
  const newest = snapshots.good[0];
  // The node deletes such a log when it starts: the snapshot has replaced it.
  const lastTerm = log.runs.at(-1)?.term ?? 0;
  const isReplaced = newest !== undefined && lastTerm < newest.term;
  const first = isReplaced ? 0 : (log.runs[0]?.first ?? 0);
  const covered = newest?.index ?? 0;
  if (first > covered + 1 && skipUnreadable(log, covered + 1) === covered + 1) {
    const until =
      newest === undefined ? 'there is no valid snapshot' : `snapshots end at ${covered}`;
    add(
      `${snapshotsPath}, index ${covered + 1}`,
      `missing: the log starts at ${first}, and ${until}`,
      true,
    );
  }
  const { index: needed, term } = log.neededSnapshot;
  const isGone = ((newest?.term ?? 0) - term || covered - needed) < 0;
  if (found.length === 0 && isGone && !hasEntry(log, log.neededSnapshot)) {
    add(
      snapshotsPath,
      `expected a snapshot up to entry ${needed} of term ${term}, found none`,
      true,
    );
  }
  if (newest === undefined) return found;
  if (log.currentTerm !== null && log.currentTerm < newest.term) {
    const what = `term ${log.currentTerm} is below ${newest.term}, the term of ${newest.id}`;
    add(`${log.stablePath}, CurrentTerm`, what);
  }
  const afterSnapshot = log.runs.find(({ last }) => last > covered);
  if (afterSnapshot !== undefined && afterSnapshot.term < newest.term && !isReplaced) {
    const index = Math.max(afterSnapshot.first, covered + 1);
    add(
      `${log.entriesPath}, index ${index}`,
      `its term ${afterSnapshot.term} is below ${newest.term} of ${newest.id}`,
    );
  }
  return found;
}

/** Picks the remedy for a bad snapshot, based on whether the node can start without it. */
function remedyOfSnapshot(bad: BadSnapshot, log: StoredLog | null, { good }: StoredSnapshots) {
  if (remedyFor(bad.error) === 'newer-release') {
    return 'newer-release' as const;
  }
  const first = log?.runs[0]?.first ?? Number.POSITIVE_INFINITY;
  const covered = good[0]?.index ?? 0;
  const isReached = log !== null && skippedAmong([bad], good[0]).every((end) => hasEntry(log, end));
  return first <= covered + 1 && isReached ? ('drop-snapshot' as const) : ('replace-node' as const);
}

/**
 * Returns the highest index at which startup tolerates a corrupt entry. The entry at the snapshot's
 * index is needed if nothing else shows that later entries continue the snapshot
 * (invariant 8: install snapshots atomically).
 */
function lastUnneededIndex(log: StoredLog | null, { good: [snapshot] }: StoredSnapshots): number {
  if (snapshot === undefined) return 0;
  const { index, term } = snapshot;
  if (log === null || log.lastIndex <= index) return index;
  const isContinued = log.commitIndex >= index || hasEntry(log, { index: index + 1, term });
  return isContinued ? index : index - 1;
}

/** Clears the remedy for corrupt entries that end at or before `unneeded`. */
function unlessCovered(finding: Finding, unneeded: number): Finding {
  const { index = Number.POSITIVE_INFINITY, remedy } = finding;
  return index <= unneeded && remedy === 'replace-node' ? { ...finding, remedy: 'none' } : finding;
}

function formatFindings(findings: readonly Finding[], isReplica: boolean): string[] {
  const remedies = new Set(findings.map(({ remedy }) => remedy));
  if (remedies.has('replace-node')) remedies.delete('none');
  // What seems to be missing may be in the part that this release cannot read.
  if (remedies.has('newer-release')) remedies.delete('replace-node');
  return [
    ...findings.map(
      ({ where, what }) => `bad: ${where}: ${what.replace(`; ${CORRUPTION_ADVICE}`, '')}`,
    ),
    ...[...remedies].flatMap((remedy) => remedyAdvice(remedy, isReplica)).map(labelAdvice),
  ];
}

function describe(log: StoredLog | null, snapshots: StoredSnapshots): string[] {
  const { good, hasCheckpoint, bad, unfinished } = snapshots;
  const term = log?.currentTerm ?? 'unknown';
  return [
    ...(log === null
      ? []
      : [
          `log: ${log.entries} entries, ${log.firstIndex} to ${log.lastIndex}; current term ${term}`,
        ]),
    `snapshots: ${good.length} valid, ${bad.length} corrupt, ${unfinished.length} unfinished`,
    ...(hasCheckpoint ? [IN_A_DATABASE] : []),
  ];
}

/** Describes why the node last stopped. A failure does not imply that the data is corrupt. */
async function describeFailure(directory: string): Promise<string[]> {
  const failure = await readFailure(directory);
  if (failure === null) return [];
  const { timeMs, code, detail } = failure;
  const reason = printable(code === '' ? detail : `${detail} (${code})`);
  return [`last run: failed at ${new Date(timeMs).toISOString()}: ${reason}`];
}

/** Reads a node's store, merging the log store and stable store if they are separate. */
async function readStores(
  directory: string,
  { stores: [store, secondStore] }: DataPaths,
  findings: Finding[],
): Promise<StoredLog | null> {
  if (store === undefined) return null;
  const read = (path: string) => readLog(path, (one) => findings.push(one));
  const first = await read(store);
  if (secondStore === undefined) return first;
  const second = await read(secondStore);
  if (first === null || second === null) return null;
  const isFirstTheLog = first.entries > 0 || (second.currentTerm ?? 0) > 0;
  const [logs, stable] = isFirstTheLog ? [first, second] : [second, first];
  if (stable.entries > 0 || (logs.currentTerm ?? 0) > 0) {
    throw multipleNodesError(directory, [store, secondStore]);
  }
  const { stablePath, currentTerm, voteTerm, neededSnapshot } = stable;
  const isInUse = logs.isInUse || stable.isInUse;
  return { ...logs, stablePath, currentTerm, voteTerm, neededSnapshot, isInUse };
}

/**
 * Checks a data directory for problems without modifying it.
 *
 * @throws NotADataDirectory if it has no data or a node is writing to it; a system error if a file
 *   is unreadable; `ERR_STORE_FORMAT` for a Go server's directory; `ERR_STORE_VERSION` for a store
 *   from a newer release
 */
export async function verify(directory: string): Promise<VerifyResult> {
  await assertNotGoDirectory(directory);
  const places = await findDataPaths(directory);
  const { stores, unreadable } = places;
  // The Go files may also be in a sibling directory.
  if (places.snapshots !== null) await assertNotGoDirectory(dirname(places.snapshots));
  if ((stores.length === 0 || places.snapshots === null) && unreadable.length > 0)
    throw unreadable[0];
  const findings: Finding[] = [];
  const before = await mtimeFingerprint(places);
  const log = await readStores(directory, places, findings);
  const snapshots = await readSnapshots(places.snapshots);
  if (log?.isInUse === true || (await mtimeFingerprint(places)) !== before) {
    throw new NotADataDirectory(`a node is writing to ${directory}: stop it first`);
  }
  const first = log?.runs[0]?.first ?? (log?.neededSnapshot.index ?? 0) + 1;
  if (places.snapshots === null && findings.length === 0 && first > 1) {
    throw new NotADataDirectory(
      `the log in ${log?.entriesPath} starts at ${first}, so earlier entries are in a snapshot, but there is ` +
        `no directory "snapshots" in ${directory} or beside it: pass the directory that ` +
        `contains both. If the snapshots are elsewhere, ${LINK_SNAPSHOTS}. If they are lost, ` +
        'create that directory',
    );
  }
  // A custom store's directory has only snapshots too, but behind a link they outlive the log's disk.
  const hasLostLog = stores.length === 0 && (await isLink(join(directory, SNAPSHOTS)));
  if (hasLostLog && snapshots.good.length > 0 && snapshots.bad.length === 0) {
    throw new NotADataDirectory(
      `found snapshots in ${directory}, but no log, without which a server cannot start. If the log ` +
        `is lost, follow ${RUNBOOKS.reset}. To check only the snapshots, as with a custom store, ` +
        `pass the directory "${SNAPSHOTS}"`,
    );
  }
  for (const bad of snapshots.bad) {
    const remedy = remedyOfSnapshot(bad, log, snapshots);
    const isSnapshotFault = remedy !== 'newer-release';
    findings.push({ where: bad.path, what: bad.error.message, remedy, isSnapshotFault });
  }
  const covered = snapshots.good[0]?.index ?? 0;
  if (log !== null) {
    findings.push(...checkOrder(log, covered));
    findings.push(...checkContinuity(places.snapshots ?? directory, log, snapshots));
  }
  const pending = await readPending(places);
  const isGood = findings.length === 0 && pending !== UNFINISHED_RESTORE;
  const unneeded = lastUnneededIndex(log, snapshots);
  const classified = findings.map((finding) => unlessCovered(finding, unneeded));
  const facts = [...describe(log, snapshots), ...(await describeFailure(directory))];
  if (pending !== null) facts.push(pending.what, ...pending.advice.map(labelAdvice));
  const good = (await readStoredRecord(stores, DATABASES_RECORD)).length === 0 ? 'ok' : UNCHECKED;
  const isReplica = (await readStoredRecord(stores, CLUSTER_NAME)) !== '';
  const lines = [...facts, ...formatFindings(classified, isReplica), ...(isGood ? [good] : [])];
  const mayStart = classified.every(({ remedy }) => remedy === 'none');
  const hasUsableStores = classified.every((one) => one.remedy === 'none' || one.isSnapshotFault);
  return {
    isGood,
    mayStart,
    hasUsableStores,
    lines: stores.length === 0 ? [NO_STORE, ...lines] : lines,
  };
}
