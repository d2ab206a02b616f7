import type { JSX } from 'preact';
import { colorOf } from './terms.ts';

/** Explains the symbols, starting with those in the log table above it. */
export function Legend(): JSX.Element {
  return (
    <dl class="legend" style={colorOf(2)}>
      <dt>
        <span class="entry committed">C</span>
      </dt>
      <dd>Committed entry, stored on a majority.</dd>
      <dt>
        <span class="entry">D</span>
      </dt>
      <dd>Uncommitted entry: a leader may overwrite it.</dd>
      <dt>
        <span class="entry committed">⚑</span>
      </dt>
      <dd>No-op: a leader’s own entry, with no command.</dd>
      <dt>
        <span class="entry committed">±</span>
      </dt>
      <dd>Configuration entry: cluster membership.</dd>
      <dt>
        <span class="saved" />
      </dt>
      <dd>Compacted into a snapshot.</dd>
      <dt>
        <svg width="22" height="22" viewBox="-11 -11 22 22" class="stage" aria-hidden="true">
          <circle class="ring" r="10" />
          <text class="letter">C</text>
        </svg>
      </dt>
      <dd>Last value applied to the state machine.</dd>
      <dt>
        <svg width="20" height="20" viewBox="-10 -10 20 20" class="stage node" aria-hidden="true">
          <circle class="deadline" r="8" stroke-dasharray="32 51" transform="rotate(-90)" />
        </svg>
      </dt>
      <dd>Time left until the election timeout.</dd>
      <dt>
        <svg width="20" height="12" viewBox="-10 -6 20 12" aria-hidden="true">
          <circle class="dot" r="4" cx="-6" />
          <circle class="dot received" r="4" cx="6" />
        </svg>
      </dt>
      <dd>Heartbeat and its response.</dd>
      <dt>? ✓ ✗</dt>
      <dd>Vote or pre-vote: requested, granted, denied.</dd>
    </dl>
  );
}
