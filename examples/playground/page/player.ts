import type { Action } from '../world/action.ts';
import { type Film, FinishedFilm } from '../world/film.ts';
import { type Lesson, LessonPlayer } from '../world/lesson.ts';
import { type Plan, readLink, writeLink } from '../world/link.ts';
import type { Message, Picture } from '../world/picture.ts';
import type { Recording } from '../world/recording.ts';
import { Session } from '../world/session.ts';
import { readTrace } from '../world/trace.ts';

/** How much slower than in truth time passes, to choose from. */
export const SLOWNESS = [200, 100, 50, 20, 10, 5, 2, 1, 0.1, 0.01] as const;
const USUAL = 3;
/** After a pause of the page, time does not jump. */
const MAX_FRAME_MS = 100;

/** What a new user sees first: a cluster that has had a leader for a while, and gets letters. */
const FIRST: Plan = {
  seed: 11,
  steps: [{ atMs: 500, action: { do: 'clients-on' } }],
  atMs: 1000,
};

/** Lets time pass on the page, and tells the page when to draw. */
export class Player {
  session = new Session(FIRST);
  isPlaying = false;
  /** The place in {@link SLOWNESS}. */
  speed = USUAL;
  lesson: LessonPlayer | null = null;
  /** What was recorded elsewhere and is shown in place of the session; `null` for nothing. */
  trace: FinishedFilm | null = null;
  /** What is wrong with the link or file that was opened; empty for nothing. */
  problem = '';
  /** True while the page shows Raft's own terms, the indexes and the fields of messages. */
  showsRaft = false;
  /** Called before each frame that may look different. */
  onFrame: (picture: Picture) => void = () => {};
  #lastMs = 0;
  #inspected: { readonly message: Message; readonly recording: Recording } | null = null;

  /** Opens the run of a link, or the first one. */
  async open(link: string): Promise<void> {
    const plan = link.length < 2 ? FIRST : readLink(link);
    this.problem =
      plan === null
        ? 'This link is damaged, or from another version. Here is a new run instead.'
        : '';
    await this.show(plan ?? FIRST);
    this.isPlaying = plan === null || link.length < 2;
  }

  /** Opens traces of the simulator or logs of servers. */
  async openFiles(files: readonly File[]): Promise<void> {
    const read = async (file: File) => ({ name: file.name, text: await file.text() });
    const recording = readTrace(await Promise.all(files.map(read)));
    this.leaveLesson();
    this.isPlaying = false;
    this.trace = recording === null ? null : new FinishedFilm(recording);
    this.problem = recording === null ? 'These files have no line of a trace or a log.' : '';
  }

  /** Closes what {@link Player.openFiles} has opened. */
  closeFiles(): void {
    this.trace = null;
    this.isPlaying = true;
  }

  /** What is shown. */
  get film(): Film {
    return this.trace ?? this.session;
  }

  /** The message whose fields are shown; `null` when none of this run was chosen. */
  get inspected(): Message | null {
    return this.#inspected?.recording === this.film.recording ? this.#inspected.message : null;
  }

  /** Pauses, and shows the fields of a message. */
  inspect(message: Message): void {
    this.isPlaying = false;
    this.#inspected = { message, recording: this.film.recording };
  }

  /** Goes to a moment, and stays there. */
  seek(atMs: number): void {
    this.isPlaying = false;
    this.film.play(atMs);
  }

  /** Goes to the next thing that happens, or back to the last one. */
  step(isForward: boolean): void {
    this.isPlaying = false;
    if (isForward) void this.film.next();
    else this.film.previous();
  }

  /** Shows a run from a moment on. */
  async show(plan: Plan): Promise<void> {
    this.lesson = null;
    this.trace = null;
    const session = new Session(plan);
    await session.seek(plan.atMs);
    this.session = session;
  }

  /** A run that nobody has seen yet. */
  async begin(seed: number): Promise<void> {
    this.problem = '';
    await this.show({ ...FIRST, seed });
    this.isPlaying = true;
  }

  /** Begins a lesson. */
  async learn(lesson: Lesson): Promise<void> {
    const session = new Session({ seed: lesson.seed, steps: [] });
    this.problem = '';
    this.trace = null;
    this.lesson = await LessonPlayer.begin(lesson, session);
    this.session = session;
    this.isPlaying = true;
  }

  /** Goes on to the next scene of a lesson. */
  async nextScene(): Promise<void> {
    await this.lesson?.next();
    this.isPlaying = true;
  }

  /** Does something. That ends a lesson, whose run would no longer be the one it tells of. */
  async act(action: Action): Promise<void> {
    if (this.trace !== null) return;
    this.problem = '';
    this.leaveLesson();
    await this.session.act(action);
    this.isPlaying = true;
  }

  /** Goes on without the lesson. */
  leaveLesson(): void {
    this.lesson = null;
    this.session.stopWhen(null);
  }

  /** The part of the address that gives this run and this moment again. */
  get link(): string {
    return `#${writeLink(this.session.plan)}`;
  }

  /** Begins to draw. */
  start(): void {
    const frame = (nowMs: number): void => {
      const passedMs = Math.min(nowMs - this.#lastMs, MAX_FRAME_MS);
      this.#lastMs = nowMs;
      if (this.isPlaying) {
        const slowness = SLOWNESS[this.speed] ?? 1;
        this.film.play(this.film.shownMs + passedMs / slowness);
        if (this.trace === null && this.session.isOver) this.isPlaying = false;
      }
      this.onFrame(this.film.picture);
      requestAnimationFrame(frame);
    };
    requestAnimationFrame(frame);
  }
}
