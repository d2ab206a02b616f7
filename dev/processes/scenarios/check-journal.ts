import { DEFAULT_TIMEOUT_MS } from '../../../addons/forwarding/call-timeout.ts';
import { type Line, linesOf } from '../peer/journal.ts';

/** One run of a job, built from its `began` event. */
type Run = Extract<Line, { kind: 'began' }> & {
  /** When it ended; for a process that was killed, the time of its last line. */
  readonly endMs: number;
  readonly ended: Extract<Line, { kind: 'ended' }> | undefined;
  readonly aborted: Extract<Line, { kind: 'aborted' }> | undefined;
  readonly writes: readonly Extract<Line, { kind: 'wrote' }>[];
  /** All lines of its process. */
  readonly lines: readonly Line[];
};

function runsOf(journal: readonly Line[]): Run[] {
  return linesOf(journal, 'began').map((began) => {
    const lines = journal.filter((line) => line.process === began.process);
    const own = lines.filter((line) => 'token' in line && line.token === began.token);
    const [ended] = linesOf(own, 'ended');
    const [aborted] = linesOf(own, 'aborted');
    const endMs = (ended ?? lines.at(-1) ?? began).atMs;
    return { ...began, endMs, ended, aborted, writes: linesOf(own, 'wrote'), lines };
  });
}

function nameOf({ lock, token, process }: Run): string {
  return `${lock} with token ${token} in ${process}`;
}

/**
 * Returns true if the run's process was paused, or waiting for a write, within one TTL before
 * `atMs`. The abort signal is due TTL/3 before the lock can be granted again. One clock check may
 * split that window, so a stall that delays the signal lasts at least TTL/6.
 */
function wasStalled({ lines, ttlMs }: Run, by: 'paused' | 'wrote', atMs: number): boolean {
  return linesOf(lines, by).some(({ sinceMs, atMs: untilMs }) => {
    return untilMs - sinceMs >= ttlMs / 6 && sinceMs <= atMs && untilMs >= atMs - ttlMs;
  });
}

/** True if another job may begin at `atMs`, although this one has not ended. */
function mayHaveLost(run: Run, atMs: number): boolean {
  if (wasStalled(run, 'paused', atMs)) return true;
  if (run.aborted === undefined || run.aborted.atMs > atMs) return false;
  // A signal already aborted by `close()` cannot report a lost lock. Renewals take the same path as
  // writes, so a slow write is evidence of a late renewal.
  return run.aborted.code === 'ERR_LOCK_LOST' || wasStalled(run, 'wrote', atMs);
}

function countsOf(writes: Run['writes']): number[] {
  return writes.flatMap(({ count }) => count ?? []);
}

/** Checks two mutually exclusive runs. `earlier` has the lower token. */
function* checkPair(earlier: Run, later: Run): Generator<string> {
  const first = nameOf(earlier);
  const second = nameOf(later);
  if (later.atMs < earlier.endMs && !mayHaveLost(earlier, later.atMs)) {
    yield later.atMs < earlier.atMs
      ? `tokens out of order: ${first} began after ${second}`
      : `overlap: ${second} began while ${first} ran`;
  }
  const sentLate = earlier.writes.filter(({ sinceMs }) => sinceMs > later.atMs);
  const isMixed = Math.max(...countsOf(earlier.writes)) >= Math.min(...countsOf(later.writes));
  if (isMixed || countsOf(sentLate).length > 0) yield `fence: ${first} wrote after ${second} began`;
}

function* checkLocks(runs: readonly Run[]): Generator<string> {
  const byToken = runs.toSorted((a, b) => a.token - b.token);
  for (const [at, earlier] of byToken.entries()) {
    for (const later of byToken.slice(at + 1)) {
      if (later.token === earlier.token) yield `duplicate token: ${nameOf(later)}`;
      const areShared = earlier.mode === 'shared' && later.mode === 'shared';
      if (later.lock === earlier.lock && !areShared) yield* checkPair(earlier, later);
    }
  }
}

function* checkOnce(journal: readonly Line[], runs: readonly Run[]): Generator<string> {
  const isSkipJob = (lock: string): boolean => lock.startsWith('skip/');
  for (const run of runs) {
    const isRepeated = runs.some(({ lock, token }) => lock === run.lock && token < run.token);
    if (isSkipJob(run.lock) && isRepeated) yield `restarted: ${nameOf(run)}`;
  }
  for (const { lock, token, process, atMs } of linesOf(journal, 'resolved')) {
    // With 'skip', other processes consider a job done as soon as it is claimed.
    if (isSkipJob(lock) && token === null) continue;
    const [last] = runs.filter((run) => run.lock === lock).sort((a, b) => b.token - a.token);
    const isDone = last?.ended?.isWhole === true && last.endMs <= atMs;
    if (!isDone || (token !== null && token !== last.token)) {
      yield `not done: once(${lock}) resolved in process ${process} before the job had finished`;
    }
  }
}

function* checkClosing(runs: readonly Run[]): Generator<string> {
  for (const run of runs) {
    const [closed] = linesOf(run.lines, 'closed');
    if (closed === undefined || run.ended !== undefined) continue;
    // Timers count from the start of the event loop iteration, so they can appear to fire early.
    const hasWaited = closed.atMs - closed.sinceMs >= 0.9 * DEFAULT_TIMEOUT_MS;
    if (!hasWaited) yield `left running: close() did not wait for ${nameOf(run)}`;
  }
}

/**
 * Returns one message per violation in a journal. A busy machine cannot affect the result, because
 * each process records its own pauses, whatever their cause.
 */
export function checkJournal(journal: readonly Line[]): string[] {
  const runs = runsOf(journal);
  return [...checkLocks(runs), ...checkOnce(journal, runs), ...checkClosing(runs)];
}

/** Returns a one-line summary of what the run exercised. */
export function summaryOf(journal: readonly Line[]): string {
  const runs = runsOf(journal);
  const abortedBy = (code: string) => runs.filter(({ aborted }) => aborted?.code === code).length;
  const writes = linesOf(journal, 'wrote');
  const confirmed = countsOf(writes).length;
  return [
    `${runs.length} jobs`,
    `${runs.filter(({ ended }) => ended === undefined).length} killed`,
    `${abortedBy('ERR_LOCK_LOST')} aborted by lock loss`,
    `${abortedBy('ERR_RAFT_SHUTDOWN')} aborted by shutdown`,
    `${confirmed} writes confirmed and ${writes.length - confirmed} not`,
  ].join(', ');
}
