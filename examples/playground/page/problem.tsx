import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { Player } from './player.ts';

/** Says why a link or a file could not be opened, until the user closes it. */
export function Problem({ player }: { player: Player }): JSX.Element {
  const notice = useRef<HTMLDivElement>(null);
  // On a phone, the file picker is at the other end of the page.
  useEffect(() => void notice.current?.scrollIntoView({ block: 'nearest' }), []);
  const close = (): void => {
    player.problem = '';
  };
  return (
    <div class="problem" ref={notice}>
      <p role="alert">{player.problem}</p>
      <button type="button" onClick={close}>
        Close
      </button>
    </div>
  );
}
