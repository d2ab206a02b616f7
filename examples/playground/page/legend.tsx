import type { JSX } from 'preact';
import { colourOf } from './terms.ts';

/** What the signs mean: first those in the logs, which stand above it. */
export function Legend(): JSX.Element {
  return (
    <dl class="legend" style={colourOf(2)}>
      <dt>
        <span class="entry decided">C</span>
      </dt>
      <dd>A decided letter: a majority has it on disk.</dd>
      <dt>
        <span class="entry">D</span>
      </dt>
      <dd>Not decided yet, so it may have to go.</dd>
      <dt>
        <span class="entry decided">⚑</span>
      </dt>
      <dd>A term begins: the time of one leader.</dd>
      <dt>
        <span class="entry decided">±</span>
      </dt>
      <dd>The list of the servers in the cluster.</dd>
      <dt>
        <span class="saved" />
      </dt>
      <dd>Forgotten: the server has saved the result.</dd>
      <dt>
        <svg width="22" height="22" viewBox="-11 -11 22 22" class="stage" aria-hidden="true">
          <circle class="ring" r="10" />
          <text class="letter">C</text>
        </svg>
      </dt>
      <dd>The newest decided letter a server knows.</dd>
      <dt>
        <svg width="20" height="20" viewBox="-10 -10 20 20" class="stage node" aria-hidden="true">
          <circle class="deadline" r="8" stroke-dasharray="32 51" transform="rotate(-90)" />
        </svg>
      </dt>
      <dd>How long it still waits for its leader.</dd>
      <dt>
        <svg width="20" height="12" viewBox="-10 -6 20 12" aria-hidden="true">
          <circle class="dot" r="4" cx="-6" />
          <circle class="dot received" r="4" cx="6" />
        </svg>
      </dt>
      <dd>“I lead”, and the answer “I hear you”.</dd>
      <dt>? ✓ ✗</dt>
      <dd>“Will you vote for me?”, yes and no.</dd>
    </dl>
  );
}
