import type { Action, Step } from './action.ts';
import type { Frame } from './frame.ts';
import { MAX_RUN_MS, type Plan } from './link.ts';
import type { Playback } from './playback.ts';
import type { Recording } from './recording.ts';
import { Run } from './run.ts';

/** Maximum time that one step covers if no event occurs. */
const MAX_STEP_MS = 200;

/**
 * True if `action` has just been performed, as when both clicks of a double-click arrive before the
 * button changes. A client's requests always count.
 */
function isRepeated(action: Action, { steps, nowMs }: Run): boolean {
  if (action.do === 'write' || action.do === 'read') return false;
  const last = steps.at(-1);
  return last?.atMs === nowMs && JSON.stringify(last.action) === JSON.stringify(action);
}

/**
 * A seekable run. Rewinding plays back the recording. Acting after a rewind forks a new run that is
 * identical up to that point.
 */
export class Session implements Playback {
  #run: Run;
  /** Steps not yet performed, from a link or a lesson. */
  #planned: readonly Step[];
  /** The requested position. It is ahead of the run while the rest is being simulated. */
  #wantedMs = 0;
  /** Serializes operations on the run. */
  #work: Promise<void> = Promise.resolve();
  #pending = 0;
  #stopWhen: ((frame: Frame) => boolean) | null = null;
  #hasStopped = false;

  constructor({ seed, steps }: Omit<Plan, 'atMs'>) {
    this.#run = new Run(seed);
    this.#planned = steps;
  }

  /** The current run. It is replaced when the user acts after a rewind. */
  get run(): Run {
    return this.#run;
  }

  get recording(): Recording {
    return this.#run.recording;
  }

  get endMs(): number {
    return this.#run.nowMs;
  }

  /** The playback position, in simulated milliseconds. */
  get positionMs(): number {
    return Math.min(this.#wantedMs, this.#run.nowMs);
  }

  /** The frame at the playback position. */
  get frame(): Frame {
    return this.#run.recording.at(this.positionMs);
  }

  /** The plan that reproduces this run and position. */
  get plan(): Plan {
    const steps = [...this.#run.steps, ...this.#planned];
    return { seed: this.#run.seed, steps, atMs: this.positionMs };
  }

  /** Whether periodic writes are on at the playback position. */
  get isWriting(): boolean {
    const last = this.#run.steps.findLast(
      ({ atMs, action }) => action.do.startsWith('clients') && atMs <= this.positionMs,
    );
    return last?.action.do === 'clients-on';
  }

  /**
   * Pauses the simulation as soon as `holds` returns true; see {@link Session.hasStopped}. The stop
   * time does not depend on playback speed.
   */
  stopWhen(holds: ((frame: Frame) => boolean) | null): void {
    this.#stopWhen = holds;
    this.#hasStopped = false;
  }

  /** Whether playback has reached the {@link Session.stopWhen} condition. */
  get hasStopped(): boolean {
    return this.#hasStopped && this.#pending === 0 && this.positionMs >= this.#run.nowMs;
  }

  /** Whether playback has reached the maximum run length. */
  get isOver(): boolean {
    return this.positionMs >= MAX_RUN_MS;
  }

  /** Seeks as close to `atMs` as has been simulated, and simulates the rest in the background. */
  play(atMs: number): void {
    // Keep up with a simulation in progress. Acting behind the end of the run would replay it.
    const isFollowing = this.#pending > 0 && atMs >= this.positionMs;
    this.#wantedMs = Math.max(atMs, isFollowing ? this.#wantedMs : 0);
    if (atMs <= this.#run.nowMs || this.#pending > 0 || this.#hasStopped) return;
    void this.#enqueue(() => this.#advance(atMs));
  }

  /** Simulates up to `atMs`, then seeks there. */
  async seek(atMs: number): Promise<void> {
    await this.#enqueue(() => this.#advance(atMs));
    this.#wantedMs = Math.max(0, Math.min(atMs, this.#run.nowMs));
  }

  /** Steps to the next event. */
  async next(): Promise<void> {
    await this.#enqueue(async () => {
      // Playback may have asked for more than it simulated before it was paused.
      this.#wantedMs = this.positionMs;
      const { recording } = this.#run;
      const hasNextEvent = (): boolean => recording.nextEventMs(this.positionMs) !== null;
      const lastMs = Math.min(this.positionMs + MAX_STEP_MS, MAX_RUN_MS);
      if (!hasNextEvent()) await this.#advance(lastMs, hasNextEvent);
      this.#wantedMs = Math.min(recording.nextEventMs(this.positionMs) ?? lastMs, lastMs);
    });
  }

  /** Steps to the previous event. */
  previous(): void {
    const atMs = this.#run.recording.previousEventMs(this.positionMs);
    this.#wantedMs = Math.max(atMs, this.positionMs - MAX_STEP_MS);
  }

  /**
   * Performs an action at the playback position, discarding everything after it.
   *
   * @param action or a function that chooses it once the earlier actions have been performed
   */
  act(action: Action | (() => Action | null)): Promise<void> {
    return this.#enqueue(async () => {
      const atMs = Math.ceil(this.positionMs);
      if (atMs < this.#run.nowMs) {
        const { seed, steps } = this.#run;
        const replay = new Session({ seed, steps: steps.filter((step) => step.atMs <= atMs) });
        await replay.seek(atMs);
        this.#run = replay.run;
      }
      this.#planned = [];
      this.#wantedMs = this.#run.nowMs;
      const chosen = typeof action === 'function' ? action() : action;
      if (chosen !== null && !isRepeated(chosen, this.#run)) this.#run.act(chosen);
    });
  }

  /** Schedules future steps. A user action cancels them. */
  schedule(steps: readonly Step[]): void {
    this.#planned = steps;
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#pending += 1;
    const done = this.#work.then(work);
    const settled = (): void => {
      this.#pending -= 1;
    };
    this.#work = done.then(settled, settled);
    return done;
  }

  /** Advances the run to a whole millisecond, performing the steps that are due. */
  async #advance(wantedMs: number, isDone: () => boolean = () => false): Promise<void> {
    const atMs = Math.min(wantedMs, MAX_RUN_MS);
    const run = this.#run;
    const isOver = (): boolean => {
      if (this.#stopWhen?.(run.recording.at(run.nowMs)) === true) this.#hasStopped = true;
      return this.#hasStopped || isDone();
    };
    this.#perform(run.nowMs);
    while (!isOver() && run.nowMs < atMs) {
      const [next] = this.#planned;
      const untilMs = Math.min(next?.atMs ?? atMs, Math.ceil(atMs));
      await run.advance(untilMs, isOver);
      if (run.nowMs >= untilMs) this.#perform(untilMs);
    }
    await run.advance(Math.ceil(run.nowMs));
  }

  #perform(atMs: number): void {
    while (this.#planned[0] !== undefined && this.#planned[0].atMs <= atMs) {
      const [{ action }] = this.#planned;
      this.#planned = this.#planned.slice(1);
      this.#run.act(action);
    }
  }
}
