import type { Action, Step } from './action.ts';
import type { Film } from './film.ts';
import { LONGEST_RUN_MS, type Plan } from './link.ts';
import type { Picture } from './picture.ts';
import type { Recording } from './recording.ts';
import { Run } from './run.ts';

/** When nothing happens for this long, a step ends all the same. */
const LONGEST_STEP_MS = 200;

/**
 * A run through whose time one can go: forwards, and back. What was seen is shown again without
 * running it again. Who does something in the past begins a new run, which is the same up to there.
 */
export class Session implements Film {
  #run: Run;
  /** What is still to be done, when the run comes from a link. */
  #planned: readonly Step[];
  #shownMs = 0;
  /** Work on the run: one thing after the other. */
  #work: Promise<void> = Promise.resolve();
  #pending = 0;
  #stopWhen: ((picture: Picture) => boolean) | null = null;
  #hasStopped = false;

  constructor({ seed, steps }: Omit<Plan, 'atMs'>) {
    this.#run = new Run(seed);
    this.#planned = steps;
  }

  /** The run that is shown. Another one takes its place when somebody acts in the past. */
  get run(): Run {
    return this.#run;
  }

  get recording(): Recording {
    return this.#run.recording;
  }

  get endMs(): number {
    return this.#run.nowMs;
  }

  /** The moment that is shown, in milliseconds of the run. */
  get shownMs(): number {
    return this.#shownMs;
  }

  /** What is to be seen at that moment. */
  get picture(): Picture {
    return this.#run.recording.at(this.#shownMs);
  }

  /** The run and the moment, for a link. */
  get plan(): Plan {
    const steps = [...this.#run.steps, ...this.#planned];
    return { seed: this.#run.seed, steps, atMs: this.#shownMs };
  }

  /**
   * Time stands still when this holds for the first time; see {@link Session.hasStopped}. The same
   * run stops at the same moment, however it is played.
   */
  stopWhen(holds: ((picture: Picture) => boolean) | null): void {
    this.#stopWhen = holds;
    this.#hasStopped = false;
  }

  /** True when what {@link Session.stopWhen} was given has come, and is shown. */
  get hasStopped(): boolean {
    return this.#hasStopped && this.#pending === 0 && this.#shownMs >= this.#run.nowMs;
  }

  /** True at the last moment that a run can have. */
  get isOver(): boolean {
    return this.#shownMs >= LONGEST_RUN_MS;
  }

  /** Shows a moment as far as the run has come, and lets it go on if it is behind. */
  play(atMs: number): void {
    this.#shownMs = Math.max(0, Math.min(atMs, this.#run.nowMs));
    if (atMs <= this.#run.nowMs || this.#pending > 0 || this.#hasStopped) return;
    void this.#enqueue(() => this.#advance(atMs));
  }

  /** Shows a moment, when the run has come to it. */
  async seek(atMs: number): Promise<void> {
    await this.#enqueue(() => this.#advance(atMs));
    this.#shownMs = Math.max(0, Math.min(atMs, this.#run.nowMs));
  }

  /** Goes to the next thing that happens. */
  async next(): Promise<void> {
    await this.#enqueue(async () => {
      const { recording } = this.#run;
      const isThere = (): boolean => recording.momentAfter(this.#shownMs) !== null;
      const lastMs = Math.min(this.#shownMs + LONGEST_STEP_MS, LONGEST_RUN_MS);
      if (!isThere()) await this.#advance(lastMs, isThere);
      this.#shownMs = Math.min(recording.momentAfter(this.#shownMs) ?? lastMs, lastMs);
    });
  }

  /** Goes back to the last thing that happened. */
  previous(): void {
    const atMs = this.#run.recording.momentBefore(this.#shownMs);
    this.#shownMs = Math.max(atMs, this.#shownMs - LONGEST_STEP_MS);
  }

  /** Does something at the moment that is shown. What came after it never happens. */
  act(action: Action): Promise<void> {
    const atMs = Math.ceil(this.#shownMs);
    return this.#enqueue(async () => {
      if (atMs < this.#run.nowMs) {
        const { seed, steps } = this.#run;
        const again = new Session({ seed, steps: steps.filter((step) => step.atMs <= atMs) });
        await again.seek(atMs);
        this.#run = again.run;
      }
      this.#planned = [];
      this.#run.act(action);
      this.#shownMs = this.#run.nowMs;
    });
  }

  /** Does more, each thing at its time, unless somebody acts before. */
  planAhead(steps: readonly Step[]): void {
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

  /** Lets the run go on to a whole millisecond, and does what is planned on the way. */
  async #advance(wantedMs: number, isDone: () => boolean = () => false): Promise<void> {
    const atMs = Math.min(wantedMs, LONGEST_RUN_MS);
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
