import type { JSX } from 'preact';
import { invariants } from '../../../testing/sim/invariants/index.ts';
import type { Run } from '../world/run.ts';

/** The five promises of Raft, and the names under which the simulator checks them. */
const PROMISES: readonly (readonly [string, string])[] = [
  ['election-safety', 'A term has one leader at most.'],
  ['leader-append-only', 'A leader only adds to its log.'],
  ['log-matching', 'Two logs with the same entry are the same up to there.'],
  ['leader-completeness', 'A new leader has everything that was decided.'],
  ['state-machine-safety', 'No two servers take different entries for the same place.'],
];

/** Whether the rules of Raft hold. The simulator checks them after every event. */
export function Rules({ run }: { run: Run }): JSX.Element {
  const { violation, checks } = run;
  const hasWiped = run.steps.some(({ action }) => action.do === 'wipe');
  return (
    <details class={violation === null ? 'rules' : 'rules broken'}>
      <summary>
        {violation === null
          ? `✓ All ${invariants.length} rules hold, checked ${checks.toLocaleString('en')} times`
          : `✗ A rule is broken: ${violation.invariant}`}
      </summary>
      {violation !== null && (
        <p>
          {violation.message}.{' '}
          {hasWiped
            ? 'A server with a vote has lost its disk, and with it what it had promised. Raft ' +
              'can survive that only by luck: remove such a server, and add it again as a new ' +
              'one.'
            : 'Please report this: “Copy link” gives an address that shows it again.'}
        </p>
      )}
      <ul>
        {PROMISES.map(([name, text]) => (
          <li key={name}>
            {violation?.invariant === name ? '✗' : '✓'} {text}
          </li>
        ))}
      </ul>
    </details>
  );
}
