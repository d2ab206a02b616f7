import type { JSX, TargetedEvent } from 'preact';
import type { Player } from './player.ts';

/** A file picker for simulator traces and server logs. */
export function OpenFiles({ player }: { player: Player }): JSX.Element {
  const open = (event: TargetedEvent<HTMLInputElement>): void => {
    const { files } = event.currentTarget;
    if (files !== null && files.length > 0) void player.openFiles([...files]);
    // Otherwise, choosing the same files again would not count as a change.
    event.currentTarget.value = '';
  };
  return (
    <label class="files">
      <span>
        <strong>Replay a run:</strong> open a trace from <code>npm run sim</code>, or your servers’
        log files.
      </span>
      <input type="file" multiple onChange={open} />
    </label>
  );
}
