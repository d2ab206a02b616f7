import type { JSX } from 'preact';
import { colourOf } from './terms.ts';

/** What the signs mean: first those in the logs, which stand above it. */
export function Legend({ showsRaft }: { showsRaft: boolean }): JSX.Element {
  const meaning = (plain: string, raft: string) => <dd>{showsRaft ? raft : plain}</dd>;
  return (
    <dl class="legend" style={colourOf(2)}>
      <dt>
        <span class="entry decided">C</span>
      </dt>
      {meaning('A decided letter: a majority has it on disk.', 'A committed LogCommand.')}
      <dt>
        <span class="entry">D</span>
      </dt>
      {meaning(
        'Not decided yet, so it may have to go.',
        'Not committed: a leader may overwrite it.',
      )}
      <dt>
        <span class="entry decided">⚑</span>
      </dt>
      {meaning(
        'A term begins: the time of one leader.',
        'LogNoop: a leader’s first entry in its term.',
      )}
      <dt>
        <span class="entry decided">±</span>
      </dt>
      {meaning(
        'The list of the servers in the cluster.',
        'LogConfiguration: the servers of the cluster.',
      )}
      <dt>
        <span class="saved" />
      </dt>
      {meaning('Forgotten: the server has saved the result.', 'Compacted: a snapshot covers it.')}
      <dt>
        <svg width="22" height="22" viewBox="-11 -11 22 22" class="stage" aria-hidden="true">
          <circle class="ring" r="10" />
          <text class="letter">C</text>
        </svg>
      </dt>
      {meaning(
        'The newest decided letter a server knows.',
        'The last command that its FSM applied.',
      )}
      <dt>
        <svg width="20" height="20" viewBox="-10 -10 20 20" class="stage node" aria-hidden="true">
          <circle class="deadline" r="8" stroke-dasharray="32 51" transform="rotate(-90)" />
        </svg>
      </dt>
      {meaning('How long it still waits for its leader.', 'What is left of its heartbeat timeout.')}
      <dt>
        <svg width="20" height="12" viewBox="-10 -6 20 12" aria-hidden="true">
          <circle class="dot" r="4" cx="-6" />
          <circle class="dot received" r="4" cx="6" />
        </svg>
      </dt>
      {meaning('“I lead”, and the answer “I hear you”.', 'An empty AppendEntries, and a response.')}
      <dt>? ✓ ✗</dt>
      {meaning(
        '“Will you vote for me?”, yes and no.',
        'RequestPreVote or RequestVote; granted or not.',
      )}
    </dl>
  );
}
