import type { NodeStatus, ServerID } from '../../../index.ts';
import {
  type LaggingFollower,
  PROGRESS_WINDOW_MS,
  type Progress,
} from '../diagnosis/health-check.ts';

/**
 * A follower is catching up if its lag shrinks by this fraction per window, which clears it within
 * 10 minutes.
 */
const MIN_GAIN = 0.01;
/** The longer window exceeds the snapshot interval, so it covers log growth and compaction. */
const DISK_WINDOWS_MS = [20_000, 300_000];
/** How many windows ahead disk usage is extrapolated. */
const FORECAST_WINDOWS = 12;
const SAMPLES_PER_WINDOW = 5;
/** Less may be just the writes that are in flight. */
const LONG_BACKLOG_MS = 1000;

/** A sliding window of samples; the oldest is slightly older than the window. */
class SampleWindow<Value> {
  readonly #windowMs: number;
  readonly #samples: { readonly atMs: number; readonly value: Value }[] = [];

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  add(nowMs: number, read: () => Value): void {
    const newestMs = this.#samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY;
    if (nowMs - newestMs < this.#windowMs / SAMPLES_PER_WINDOW) return;
    this.#samples.push({ atMs: nowMs, value: read() });
    while ((this.#samples[1]?.atMs ?? nowMs) <= nowMs - this.#windowMs) this.#samples.shift();
  }

  /** The oldest sample, if it is as old as the window. */
  before(nowMs: number): { readonly atMs: number; readonly value: Value } | undefined {
    const [oldest] = this.#samples;
    return oldest !== undefined && nowMs - oldest.atMs >= this.#windowMs ? oldest : undefined;
  }
}

/** Detects disk usage that grew in both of the last two windows, so one large file is ignored. */
class DiskTrend {
  readonly #windowMs: number;
  readonly #windows: readonly SampleWindow<number>[];

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
    this.#windows = [new SampleWindow(2 * windowMs), new SampleWindow(windowMs)];
  }

  add(nowMs: number, freeBytes: number): void {
    for (const samples of this.#windows) samples.add(nowMs, () => freeBytes);
  }

  /** Extrapolates at the slower of the two rates; `null` if beyond the forecast horizon. */
  fullInMs(nowMs: number, freeBytes: number): number | null {
    const [first, second] = this.#windows.map((samples) => samples.before(nowMs));
    if (first === undefined || second === undefined) return null;
    const bytesPerMs = Math.min(
      (first.value - second.value) / (second.atMs - first.atMs),
      (second.value - freeBytes) / (nowMs - second.atMs),
    );
    const isSoon = freeBytes < bytesPerMs * FORECAST_WINDOWS * this.#windowMs;
    return isSoon ? freeBytes / bytesPerMs : null;
  }
}

/** Free space also falls with a log that a snapshot will shrink in time. Spare space does not. */
function leftBytesOf({ spareDiskBytes, diskFreeBytes }: NodeStatus): number | null {
  return spareDiskBytes ?? diskFreeBytes;
}

/** Detects whether an index has advanced within the last window. */
class IndexTrend {
  #index = Number.POSITIVE_INFINITY;
  #advancedAtMs = Number.NEGATIVE_INFINITY;

  add(nowMs: number, index: number): void {
    if (index > this.#index) this.#advancedAtMs = nowMs;
    this.#index = index;
  }

  isAdvancing(nowMs: number, index: number): boolean {
    return index > this.#index || nowMs - this.#advancedAtMs < PROGRESS_WINDOW_MS;
  }
}

type Indexes = Pick<NodeStatus, 'term' | 'lastIndex' | 'followers'>;

function laggingOf(before: Indexes, now: Indexes): LaggingFollower[] {
  const matched = new Map<ServerID, number>(
    before.followers.map(({ id, matchIndex }) => [id, matchIndex]),
  );
  return now.followers.flatMap(({ id, matchIndex }) => {
    const matchedBefore = matched.get(id);
    if (matchedBefore === undefined || matchIndex >= before.lastIndex) return [];
    const gapBefore = before.lastIndex - matchedBefore;
    const gap = now.lastIndex - matchIndex;
    return { id, isCatchingUp: gap <= gapBefore * (1 - MIN_GAIN) };
  });
}

/** Derives trends from periodic status samples, so the write path needs no clock reads for them. */
export class Trends {
  readonly #indexes = new SampleWindow<Indexes>(PROGRESS_WINDOW_MS);
  readonly #disks = DISK_WINDOWS_MS.map((windowMs) => new DiskTrend(windowMs));
  /** The entry being timed: the last one at `sinceMs`. Replaced once it is committed or deleted. */
  #awaited = { index: 0, sinceMs: 0 };
  readonly #committed = new IndexTrend();
  readonly #applied = new IndexTrend();
  #replay = { index: 0, startedMs: 0 };

  /** Records a status sample. Call it a few times per second. */
  sample(status: NodeStatus, nowMs: number): void {
    const { term, lastIndex, commitIndex, followers } = status;
    if (!this.#isWaiting(status)) this.#awaited = { index: lastIndex, sinceMs: nowMs };
    this.#committed.add(nowMs, commitIndex);
    this.#applied.add(nowMs, status.fsmIndex);
    this.#trackReplay(status, nowMs);
    this.#indexes.add(nowMs, () => ({ term, lastIndex, followers }));
    const leftBytes = leftBytesOf(status);
    if (leftBytes === null) return;
    for (const disk of this.#disks) disk.add(nowMs, leftBytes);
  }

  /** Returns the trends as of this status. */
  progress(status: NodeStatus, nowMs: number): Progress {
    const before = this.#indexes.before(nowMs);
    this.#trackReplay(status, nowMs);
    return {
      commitWaitMs: this.#isWaiting(status) ? nowMs - this.#awaited.sinceMs : 0,
      isCommitting: this.#committed.isAdvancing(nowMs, status.commitIndex),
      isApplying: this.#applied.isAdvancing(nowMs, status.fsmIndex),
      replayIndex: this.#replay.index,
      lagging: before?.value.term === status.term ? laggingOf(before.value, status) : null,
      diskFullInMs: this.#diskFullInMs(leftBytesOf(status), nowMs),
    };
  }

  /** A replay covers the stored log, and a long backlog that arrives just after the start. */
  #trackReplay({ lastIndex, fsmIndex, applyMs }: NodeStatus, nowMs: number): void {
    if (this.#replay.index === 0) this.#replay = { index: lastIndex, startedMs: nowMs };
    const isStarting = nowMs - this.#replay.startedMs < PROGRESS_WINDOW_MS;
    const isLong = (lastIndex - fsmIndex) * applyMs >= LONG_BACKLOG_MS;
    if (isStarting && isLong) this.#replay.index = lastIndex;
  }

  #isWaiting({ commitIndex, lastIndex }: NodeStatus): boolean {
    return commitIndex < this.#awaited.index && this.#awaited.index <= lastIndex;
  }

  #diskFullInMs(freeBytes: number | null, nowMs: number): number | null {
    if (freeBytes === null) return null;
    return this.#disks.flatMap((disk) => disk.fullInMs(nowMs, freeBytes) ?? [])[0] ?? null;
  }
}
