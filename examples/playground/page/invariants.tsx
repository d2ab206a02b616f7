import type { JSX } from 'preact';
import { invariants } from '../../../testing/sim/invariants/index.ts';
import type { Run } from '../world/run.ts';

/** Raft's five safety properties (paper, figure 3), keyed by the simulator's invariant names. */
const SAFETY_PROPERTIES: readonly (readonly [string, string])[] = [
  ['election-safety', 'Election Safety: each term has at most one leader.'],
  ['leader-append-only', 'Leader Append-Only: a leader never overwrites its own log.'],
  ['log-matching', 'Log Matching: logs that share an entry are identical up to it.'],
  ['leader-completeness', 'Leader Completeness: a new leader has every committed entry.'],
  ['state-machine-safety', 'State Machine Safety: servers apply the same entry at each index.'],
];

/** Shows whether the invariants hold. The simulator checks them after every event. */
export function Invariants({ run }: { run: Run }): JSX.Element {
  const { violation, checks } = run;
  const hasWiped = run.steps.some(({ action }) => action.do === 'wipe');
  return (
    <details class={violation === null ? 'rules' : 'rules broken'}>
      <summary>
        {violation === null
          ? `✓ All ${invariants.length} invariants hold (${checks.toLocaleString('en')} checks)`
          : `✗ Invariant violated: ${violation.invariant}`}
      </summary>
      {violation !== null && (
        <p>
          {violation.message}.{' '}
          {hasWiped
            ? 'A voter lost its disk, including its vote and the entries it had acknowledged. ' +
              'The other servers could not tell, or too few of them kept their data. A new ID ' +
              'for that server would have been safe.'
            : 'Please report this bug. “Copy link” creates a URL that reproduces it.'}
        </p>
      )}
      <ul>
        {SAFETY_PROPERTIES.map(([name, text]) => (
          <li key={name}>
            {violation?.invariant === name ? '✗' : '✓'} {text}
          </li>
        ))}
      </ul>
    </details>
  );
}
