import { appendFileSync, readFileSync } from 'node:fs';
import process from 'node:process';
import type { LockMode } from '../../../addons/replica/index.ts';

/** A journal event. A job run is identified by its lock's fencing token. */
export type JournalEvent =
  | {
      readonly kind: 'began';
      readonly token: number;
      /** `leader`, `account`, `table`, or `retry/N` and `skip/N` for the jobs of `once`. */
      readonly lock: string;
      readonly mode: LockMode;
      readonly ttlMs: number;
    }
  /** A running job's signal was aborted with this error code. */
  | { readonly kind: 'aborted'; readonly token: number; readonly code: string }
  /** A fenced write finished. `count` is the new counter value, or `null` if unconfirmed. */
  | {
      readonly kind: 'wrote';
      readonly token: number;
      readonly sinceMs: number;
      readonly count: number | null;
    }
  /** A job returned, either complete or early because it was aborted. */
  | { readonly kind: 'ended'; readonly token: number; readonly isWhole: boolean }
  /** `once` resolved with its job's token, or with `null` if this call did not run the job. */
  | { readonly kind: 'resolved'; readonly lock: string; readonly token: number | null }
  /** The event loop stalled, because of SIGSTOP or a busy machine. */
  | { readonly kind: 'paused'; readonly sinceMs: number }
  | { readonly kind: 'closed'; readonly sinceMs: number };

/** An event with its process and timestamp. A restarted replica counts as a new process. */
export type Line = JournalEvent & { readonly process: string; readonly atMs: number };

/** Reads the system-wide monotonic clock, which is comparable across processes. */
export function nowMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}

/** Adds a line with one system call, so that a kill right afterward loses nothing. */
export function append(file: string, line: Line): void {
  appendFileSync(file, `${JSON.stringify(line)}\n`);
}

/** Returns the complete lines, sorted by timestamp. */
export function readJournal(file: string): Line[] {
  const texts = readFileSync(file, 'utf8').split('\n').slice(0, -1);
  return texts.map((text): Line => JSON.parse(text)).sort((a, b) => a.atMs - b.atMs);
}

/** The lines of one kind. */
export function linesOf<Kind extends Line['kind']>(
  lines: readonly Line[],
  kind: Kind,
): Extract<Line, { kind: Kind }>[] {
  return lines.filter((line): line is Extract<Line, { kind: Kind }> => line.kind === kind);
}
