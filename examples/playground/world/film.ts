import type { Picture } from './picture.ts';
import type { Recording } from './recording.ts';

/** A recording, and the moment of it that is shown. */
export interface Film {
  readonly recording: Recording;
  /** The last moment that there is, in milliseconds. */
  readonly endMs: number;
  /** The moment that is shown. */
  readonly shownMs: number;
  /** What is to be seen at that moment. */
  readonly picture: Picture;
  /** Shows a moment, or the last one before it. */
  play(atMs: number): void;
  /** Goes to the next thing that happens. */
  next(): Promise<void>;
  /** Goes back to the last thing that happened. */
  previous(): void;
}

/** A film of something that is over. */
export class FinishedFilm implements Film {
  readonly recording: Recording;
  readonly endMs: number;
  #shownMs = 0;

  constructor(recording: Recording) {
    this.recording = recording;
    this.endMs = recording.happenings.at(-1)?.atMs ?? 0;
  }

  get shownMs(): number {
    return this.#shownMs;
  }

  get picture(): Picture {
    return this.recording.at(this.#shownMs);
  }

  play(atMs: number): void {
    this.#shownMs = Math.max(0, Math.min(atMs, this.endMs));
  }

  async next(): Promise<void> {
    this.#shownMs = this.recording.momentAfter(this.#shownMs) ?? this.endMs;
  }

  previous(): void {
    this.#shownMs = this.recording.momentBefore(this.#shownMs);
  }
}
