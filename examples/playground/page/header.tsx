import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Lesson } from '../world/lesson.ts';
import { lessons } from '../world/lessons.ts';
import type { Player } from './player.ts';

const MAX_SEED = 999_999;
/** How long "Copied" is shown. */
const COPIED_NOTICE_MS = 2_000;

/** Removes the link from the address bar, where a reload or a copy would bring back the old run. */
function dropLink(): void {
  history.replaceState(null, '', location.pathname + location.search);
}

/** The title, lesson menu and run controls. */
export function Header({ player }: { player: Player }): JSX.Element {
  const [isCopied, setCopied] = useState(false);
  const copy = async (): Promise<void> => {
    history.replaceState(null, '', player.link);
    // A file: URL may have no clipboard access, but the link is still in the address bar.
    await navigator.clipboard?.writeText(location.href).catch(() => {});
    setCopied(true);
    setTimeout(() => setCopied(false), COPIED_NOTICE_MS);
  };
  const restart = (): void => {
    dropLink();
    void player.startRun(Math.floor(Math.random() * MAX_SEED));
  };
  const startLesson = (lesson: Lesson): void => {
    dropLink();
    void player.startLesson(lesson);
  };
  const current = player.lesson?.lesson;
  return (
    <header>
      <h1>
        quorate <span>playground</span>
      </h1>
      <nav aria-label="Lessons">
        <span>Lessons</span>
        {lessons.map((lesson) => (
          <button
            type="button"
            key={lesson.id}
            data-lesson={lesson.id}
            aria-pressed={lesson === current}
            title={lesson.question}
            onClick={() => startLesson(lesson)}
          >
            {lesson.title}
          </button>
        ))}
      </nav>
      <div class="tools">
        <button type="button" onClick={restart}>
          New run
        </button>
        <button type="button" onClick={() => void copy()}>
          {isCopied ? 'Link copied' : 'Copy link'}
        </button>
      </div>
    </header>
  );
}
