import type { Action } from '../world/action.ts';
import { formatList } from '../world/events.ts';
import { type Frame, linkOf, type Message, type Name } from '../world/frame.ts';
import { type Lesson, LessonPlayer } from '../world/lesson.ts';
import { formatLink, type Plan, parseLink } from '../world/link.ts';
import { type Playback, TracePlayback } from '../world/playback.ts';
import type { Recording } from '../world/recording.ts';
import { Session } from '../world/session.ts';
import { parseTrace } from '../world/trace.ts';

/** The selectable slowdown factors, relative to real time. */
export const SLOWDOWNS = [200, 100, 50, 20, 10, 5, 2, 1, 0.1, 0.01] as const;
const DEFAULT_SPEED = 3;
/** Caps a frame's duration, so that time does not jump after the tab was suspended. */
const MAX_FRAME_MS = 100;

/** The initial run: a cluster with a stable leader and ongoing writes. */
const DEFAULT_PLAN: Plan = {
  seed: 11,
  steps: [{ atMs: 500, action: { do: 'clients-on' } }],
  atMs: 1000,
};

/** Drives playback and triggers rendering. */
export class Player {
  session = new Session(DEFAULT_PLAN);
  isPlaying = false;
  /** Index into {@link SLOWDOWNS}. */
  speed = DEFAULT_SPEED;
  lesson: LessonPlayer | null = null;
  /** A loaded trace, shown instead of the session, or `null`. */
  trace: TracePlayback | null = null;
  /** Why the last link or file could not be opened; empty on success, or once dismissed. */
  problem = '';
  /** Whether to show log indexes, server state and RPC fields. */
  showsDetails = false;
  /** Called before each frame that may look different. */
  onFrame: (frame: Frame) => void = () => {};
  #lastMs = 0;
  #inspected: { readonly message: Message; readonly recording: Recording } | null = null;

  /** Opens the run encoded in a link, or the default run. */
  async open(link: string): Promise<void> {
    const plan = link.length < 2 ? DEFAULT_PLAN : parseLink(link);
    this.problem =
      plan === null
        ? 'This link is invalid or from another version. Showing a new run instead.'
        : '';
    await this.show(plan ?? DEFAULT_PLAN);
    this.isPlaying = plan === null || link.length < 2;
  }

  /** Opens simulator traces or server logs. On failure, the current run continues. */
  async openFiles(files: readonly File[]): Promise<void> {
    const read = async (file: File) => ({ name: file.name, text: await file.text() });
    const texts = await Promise.all(files.map(read)).catch(() => null);
    const recording = texts && parseTrace(texts);
    if (recording === null) {
      const names = formatList(files.map(({ name }) => name));
      this.problem = texts ? `No trace or log lines found in ${names}.` : `Cannot read ${names}.`;
      return;
    }
    this.leaveLesson();
    this.isPlaying = false;
    this.trace = new TracePlayback(recording);
    this.problem = '';
  }

  /** Closes the trace opened by {@link Player.openFiles}. */
  closeFiles(): void {
    this.trace = null;
    this.isPlaying = true;
  }

  /** The trace or session being displayed. */
  get playback(): Playback {
    return this.trace ?? this.session;
  }

  /** The message being inspected, or `null` if none is selected in this run. */
  get inspected(): Message | null {
    return this.#inspected?.recording === this.playback.recording ? this.#inspected.message : null;
  }

  /** Pauses, and shows the fields of a message. */
  inspect(message: Message): void {
    this.isPlaying = false;
    this.#inspected = { message, recording: this.playback.recording };
  }

  /** Pauses at the given time. */
  seek(atMs: number): void {
    this.isPlaying = false;
    this.playback.play(atMs);
  }

  /** Steps to the next or previous event. */
  step(isForward: boolean): void {
    this.isPlaying = false;
    if (isForward) void this.playback.next();
    else this.playback.previous();
  }

  /** Loads a run and seeks to `plan.atMs`. */
  async show(plan: Plan): Promise<void> {
    this.lesson = null;
    this.trace = null;
    const session = new Session(plan);
    await session.seek(plan.atMs);
    this.session = session;
  }

  /** Starts a new run with the given seed. */
  async startRun(seed: number): Promise<void> {
    this.problem = '';
    await this.show({ ...DEFAULT_PLAN, seed });
    this.isPlaying = true;
  }

  /** Starts a lesson. */
  async startLesson(lesson: Lesson): Promise<void> {
    const session = new Session({ seed: lesson.seed, steps: [] });
    this.problem = '';
    this.trace = null;
    this.lesson = await LessonPlayer.begin(lesson, session);
    this.session = session;
    this.isPlaying = true;
  }

  /** Advances to the lesson's next scene. */
  async nextScene(): Promise<void> {
    await this.lesson?.next();
    this.isPlaying = true;
  }

  /** Performs an action. Exits any lesson, since the run would no longer match its text. */
  async act(action: Action | (() => Action | null)): Promise<void> {
    if (this.trace !== null) return;
    this.problem = '';
    this.leaveLesson();
    await this.session.act(action);
    this.isPlaying = true;
  }

  /** Adds the first server that is not in the cluster, if there is one. */
  addServer(): Promise<void> {
    return this.act(() => {
      const spare = this.session.frame.servers.find(({ status }) => status === 'absent');
      return spare === undefined ? null : { do: 'add', server: spare.id };
    });
  }

  /** Starts or stops periodic writes. */
  toggleWrites(): Promise<void> {
    return this.act(() => ({ do: this.session.isWriting ? 'clients-off' : 'clients-on' }));
  }

  /** Cuts or restores the link between two servers. */
  toggleLink(a: Name, b: Name): Promise<void> {
    return this.act(() => ({
      do: this.session.frame.cuts.has(linkOf(a, b)) ? 'join' : 'cut',
      servers: [a, b],
    }));
  }

  /** Continues the run without the lesson. */
  leaveLesson(): void {
    this.lesson = null;
    this.session.stopWhen(null);
  }

  /** The URL fragment that reproduces this run at the current time. */
  get link(): string {
    return `#${formatLink(this.session.plan)}`;
  }

  /** Starts the render loop. */
  start(): void {
    const frame = (nowMs: number): void => {
      const passedMs = Math.min(nowMs - this.#lastMs, MAX_FRAME_MS);
      this.#lastMs = nowMs;
      if (this.isPlaying) {
        const slowdown = SLOWDOWNS[this.speed] ?? 1;
        this.playback.play(this.playback.positionMs + passedMs / slowdown);
        if (this.trace === null && this.session.isOver) this.isPlaying = false;
      }
      this.onFrame(this.playback.frame);
      requestAnimationFrame(frame);
    };
    requestAnimationFrame(frame);
  }
}
