import { sleep } from '../../../internal/time/wait.ts';
import { LATE_CALL_GRACE_MS } from '../../late-calls.ts';
import type { NodeContext } from '../shared/context.ts';
import type { StateEpoch } from '../snapshot/snapshot-build.ts';
import type { StoredSnapshot } from '../snapshot/snapshot-loop.ts';
import { reapEarly } from '../snapshot/snapshot-space.ts';
import type { DiskMeter } from './disk-meter.ts';
import { lastOldIndexOf } from './gather-facts.ts';
import { keptEntries, listsSnapshot, WHOLE_LOG } from './kept-entries.ts';
import type { SnapshotAttempts } from './snapshot-attempts.ts';
import type { SpaceFacts } from './space-facts.ts';
import type { SpaceParts } from './space-parts.ts';
import { planSpace, type SpacePlan } from './space-rules.ts';

/** A log is busy, and recycles its files, while its compactions are less than this far apart. */
const BUSY_MS = 120_000;
/** A snapshot that could not be deleted, as on Windows while it is read, is tried again this late. */
const REAP_RETRY_MS = 60_000;

/** What the tasks share with the `SpaceKeeper`. */
interface Keeper {
  readonly meter: DiskMeter;
  readonly attempts: SnapshotAttempts;
  facts(): SpaceFacts;
  /** The last applied entry that may have deleted data. */
  changedIndex(): number;
  /** Makes a new plan, which may start the next task. */
  update(): void;
}

/** Runs the steps of a {@link SpacePlan}, and the compaction after every snapshot. */
export class SpaceTasks {
  /** True from the first write of a snapshot until its compaction, or until it is known to have failed. */
  isWriting = false;
  /** See `SpaceFacts.affordedBytes`. */
  affordedBytes: number | null = null;
  readonly #context: NodeContext;
  readonly #parts: SpaceParts;
  readonly #keeper: Keeper;
  /** The number of tasks in progress. */
  #count = 0;
  #reaping: Promise<void> | undefined;
  /** When the last early reap began, and the snapshot that the node relied on then. */
  #lastReap: { readonly base: StateEpoch['base']; readonly atMs: number } | null = null;
  /** When the last compaction began. */
  #compactedMs = Number.NEGATIVE_INFINITY;
  #busyUntilMs = Number.NEGATIVE_INFINITY;
  /** The index of a snapshot that may yet prove partial, so that its log must stay. */
  #keptIndex = -1;

  constructor(context: NodeContext, parts: SpaceParts, keeper: Keeper) {
    this.#context = context;
    this.#parts = parts;
    this.#keeper = keeper;
  }

  /** True while a task is in progress, or any snapshot or shrink. */
  get isRunning(): boolean {
    const isShrinking = this.#context.shrinker.running !== undefined;
    return this.#count > 0 || this.#parts.snapshots.isBusy || isShrinking;
  }

  /** See {@link BUSY_MS}. */
  get compactsOften(): boolean {
    return this.#context.clock.monotonicMs() < this.#busyUntilMs;
  }

  /** A snapshot that has survived an early reap does not count as replaceable for a while. */
  get mayReap(): boolean {
    const last = this.#lastReap;
    if (last?.base !== this.#parts.fsm.epoch.base) return true;
    return this.#context.clock.monotonicMs() - last.atMs >= REAP_RETRY_MS;
  }

  /** Notices a snapshot that has ended without a compaction. */
  observeSnapshots(): void {
    this.isWriting &&= this.#parts.snapshots.isBusy;
  }

  /** Returns a promise if a snapshot must wait for its space. */
  beforeWrite(): Promise<void> | undefined {
    this.isWriting = true;
    if (this.#keeper.meter.latest.snapshots !== null) this.#keeper.update();
    return this.#context.shrinker.running?.then(() => this.#reaping) ?? this.#reaping;
  }

  /** Starts a step, unless a task is running. Only a reap runs beside a snapshot, which needs it. */
  take(step: SpacePlan['step'], nowMs: number): void {
    if (step === 'none' || (this.isRunning && !(this.isWriting && step === 'reap'))) return;
    if (step === 'reap') this.#reaping = this.#reap(nowMs);
    // It rejects only when the node stops.
    else if (step === 'trim') this.#trim().catch(() => {});
    else if (step === 'shrink') void this.#shrink();
    else if (this.#maySnapshot(step === 'paced-snapshot', nowMs)) void this.#takeSnapshot(nowMs);
  }

  /** Compacts the log after a snapshot. Resolves when that is done; rejects if the node stops. */
  async compact(snapshot: StoredSnapshot): Promise<void> {
    const { meter, attempts } = this.#keeper;
    this.#count += 1;
    this.isWriting = false;
    attempts.watch(null, 0);
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#compactedMs < BUSY_MS) this.#busyUntilMs = nowMs + BUSY_MS;
    this.#compactedMs = nowMs;
    this.#keptIndex = snapshot.keepsLog ? snapshot.index : -1;
    try {
      if (meter.isNeeded || meter.mayHaveDiscarded) await meter.measure();
      const isKept = !meter.mayHaveDiscarded || (await listsSnapshot(this.#context));
      const facts = this.#keeper.facts();
      this.affordedBytes = snapshot.keepsLog ? null : planSpace(facts).affordableBytes;
      // The next commands need not wait for the compaction.
      this.#keeper.update();
      const retention = isKept
        ? keptEntries(this.#context, facts, this.#parts.sender.sentBytes, snapshot.isEarly)
        : WHOLE_LOG;
      await this.#parts.compact(snapshot, retention);
      if (meter.canMeasureDisk) await meter.measure();
    } finally {
      this.#count -= 1;
    }
    this.#keeper.update();
  }

  /** The log behind a snapshot that may be partial goes only after a late write has had its time. */
  async #trim(): Promise<void> {
    const { node, clock, lateCalls, stopSignal } = this.#context;
    const { snapshotIndex: index, snapshotTerm: term } = node;
    if (this.#keptIndex === index) {
      this.#count += 1;
      await sleep(clock, LATE_CALL_GRACE_MS, stopSignal);
      this.#count -= 1;
      const isCurrent = node.snapshotIndex === index && !this.#context.isStopped;
      if (!isCurrent || lateCalls.lateWrite !== null) return this.#keeper.update();
    }
    await this.compact({ index, term, keepsLog: false, isEarly: true });
  }

  async #reap(nowMs: number): Promise<void> {
    const { epoch } = this.#parts.fsm;
    this.#lastReap = { base: epoch.base, atMs: nowMs };
    this.#count += 1;
    await reapEarly(this.#context, epoch, this.#keptIndex === this.#context.node.snapshotIndex);
    await this.#keeper.meter.measure();
    this.#count -= 1;
    this.#reaping = undefined;
    this.#keeper.update();
  }

  async #shrink(): Promise<void> {
    const { shrinker } = this.#context;
    const { meter } = this.#keeper;
    const shrink = meter.latest.log?.shrink;
    if (shrink === undefined) return;
    this.#count += 1;
    shrinker.start(shrink);
    await shrinker.running;
    await meter.measure();
    this.#count -= 1;
    this.#keeper.update();
  }

  #maySnapshot(isPaced: boolean, nowMs: number): boolean {
    const { meter, attempts } = this.#keeper;
    if (!attempts.mayStart(isPaced, nowMs)) return false;
    // A snapshot in the middle of a replay would take the space, and free little of the log.
    const replayEnd = Math.min(this.#context.node.commitIndex, lastOldIndexOf(this.#context));
    return this.#parts.fsm.fsmIndex >= replayEnd && (meter.knowsNewest || !meter.isRunning);
  }

  async #takeSnapshot(startMs: number): Promise<void> {
    const { clock, node } = this.#context;
    const { meter, attempts } = this.#keeper;
    const changedIndex = this.#keeper.changedIndex();
    this.#count += 1;
    const error = await this.#parts.snapshots.takeEarly().error();
    const isSaved = error === null;
    if (!isSaved && meter.canMeasureDisk) await meter.measure();
    this.#count -= 1;
    if (this.#context.isStopped) return;
    attempts.triedIndex = changedIndex;
    attempts.ended(!isSaved, startMs, clock.monotonicMs(), node.config.electionTimeoutMs);
    this.#keeper.update();
  }
}
