import type { JSX, TargetedEvent } from 'preact';
import type { Picture } from '../world/picture.ts';
import { clock } from '../world/story.ts';
import { type Player, SLOWNESS } from './player.ts';
import { RaftSwitch } from './raft-fields.tsx';

function describeSpeed(slowness: number): string {
  if (slowness === 1) return 'real time';
  return slowness > 1 ? `${slowness}× slower` : `${1 / slowness}× faster`;
}

/** Time: it runs, stands still, and can be gone back in. */
export function Timeline({ player, picture }: { player: Player; picture: Picture }): JSX.Element {
  const endMs = Math.max(player.film.endMs, 1);
  const toggle = (): void => {
    player.isPlaying = !player.isPlaying;
  };
  const seek = (event: TargetedEvent<HTMLInputElement>): void =>
    player.seek(Number(event.currentTarget.value));
  const setSpeed = (event: TargetedEvent<HTMLSelectElement>): void => {
    player.speed = Number(event.currentTarget.value);
  };
  return (
    <footer>
      <button
        type="button"
        onClick={() => player.step(false)}
        aria-label="Back to what happened before"
        title="Back (←)"
      >
        ◂
      </button>
      <button type="button" class="play" onClick={toggle} title="Space">
        {player.isPlaying ? 'Pause' : 'Play'}
      </button>
      <button
        type="button"
        onClick={() => player.step(true)}
        aria-label="On to what happens next"
        title="Next (→)"
      >
        ▸
      </button>
      <input
        type="range"
        aria-label="Time"
        min={0}
        max={endMs}
        step={1}
        value={Math.min(picture.atMs, endMs)}
        onInput={seek}
      />
      <output>{clock(picture.atMs)}</output>
      <label>
        <span class="hidden">Speed</span>
        <select value={player.speed} onChange={setSpeed}>
          {SLOWNESS.map((slowness, at) => (
            <option key={slowness} value={at}>
              {describeSpeed(slowness)}
            </option>
          ))}
        </select>
      </label>
      <RaftSwitch player={player} />
    </footer>
  );
}
