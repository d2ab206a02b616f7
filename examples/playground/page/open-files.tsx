import type { JSX, TargetedEvent } from 'preact';
import type { Player } from './player.ts';

/** A way to look at what happened elsewhere: in the simulator, or on real servers. */
export function OpenFiles({ player }: { player: Player }): JSX.Element {
  const open = (event: TargetedEvent<HTMLInputElement>): void => {
    const { files } = event.currentTarget;
    if (files !== null && files.length > 0) void player.openFiles([...files]);
  };
  return (
    <label class="files">
      <span>
        <strong>Look at a real run:</strong> open what <code>npm run sim</code> has written, or the
        logs of your servers.
      </span>
      <input type="file" multiple onChange={open} />
    </label>
  );
}
