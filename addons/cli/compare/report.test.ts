import { expect, it } from 'vitest';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { processTerminal } from '../terminal/terminal.ts';
import { reportComparison } from './report.ts';

/** Returns the report for groups of servers with equal state. Uppercase IDs are voters. */
function reportOn(states: string[], flags = {}): string {
  const groups = states.map((state) => [...state]);
  const members = groups.flat().map((id) => {
    const suffrage = id < 'a' ? ServerSuffrage.Voter : ServerSuffrage.Nonvoter;
    return { id, address: `${id}:1`, suffrage };
  });
  const lines: string[] = [];
  const none = { digests: new Map(), skipped: new Map(), differences: [], hasMore: false };
  reportComparison(
    { ...none, index: 9, isReplica: true, leader: 'A', members, groups },
    { ...processTerminal, print: (line) => void lines.push(line) },
    flags,
  );
  return lines.join('\n');
}

it('never advises resetting a majority of the voters', () => {
  expect(reportOn(['Cde', 'AB'])).toContain('replace the data of C, d, e, follow');
  expect(reportOn(['Acd', 'B'])).not.toContain('replace');
});

it('reminds the operator to pass the same connection flags to suggested commands', () => {
  expect(reportOn(['AB', 'C'], { tlsCert: 'cert.pem' })).toContain('needs your --tls flags');
  expect(reportOn(['AB', 'C'])).not.toContain('--tls');
});

it('advises keeping all data if no state has a majority', () => {
  expect(reportOn(['A', 'B', 'C'])).toContain('keep the data of every server, and follow docs/');
});

it('names snapshot() as a cause, because a timestamp in it makes equal states differ', () => {
  expect(reportOn(['A', 'B', 'C'])).toContain('apply() and snapshot() must be deterministic');
});
