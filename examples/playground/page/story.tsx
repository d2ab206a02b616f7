import type { JSX } from 'preact';
import type { Happening } from '../world/recording.ts';
import { clock } from '../world/story.ts';

const SHOWN = 5;

interface StoryProps {
  readonly happenings: readonly Happening[];
  /** The place of the newest one that is shown. */
  readonly place: number;
  /** Goes to a moment. */
  readonly onOpen: (atMs: number) => void;
}

/** What just happened, and why; below it what happened before. */
export function Story({ happenings, place, onOpen }: StoryProps): JSX.Element {
  const past = happenings.slice(0, place + 1).reverse();
  const news = past.find(({ isDetail }) => !isDetail) ?? past[0];
  const before = past.filter((happening) => happening !== news).slice(0, SHOWN);
  return (
    <div class="story">
      <h2>What just happened</h2>
      <div class="news" aria-live="polite">
        <p class="title">{news?.text ?? 'The servers start.'}</p>
        <p>{news?.why}</p>
      </div>
      <ol reversed>
        {before.map(({ atMs, text, why, isDetail }) => (
          <li key={`${atMs} ${text}`} class={isDetail ? 'detail' : ''} title={why}>
            <button type="button" onClick={() => onOpen(atMs)}>
              <span class="time">{clock(atMs)}</span> {text}
            </button>
          </li>
        ))}
      </ol>
    </div>
  );
}
