/**
 * Tortures real processes:
 * `npm run torture -- [--minutes N] [--rounds N] [--seed N] [--only FAULT]`.
 * One fault after the other, while clients write and read. In the end all nodes must agree, no term
 * may have had two leaders, and what the clients saw must be linearizable.
 */

import process from 'node:process';
import { parseArgs } from 'node:util';
import { asError } from '../../../raft/errors.ts';
import { runCheck, UsageError, wholeNumber } from '../command-line.ts';
import { faults } from './faults.ts';
import { torture } from './torture.ts';

function readOptions() {
  const text = { type: 'string' } as const;
  try {
    return parseArgs({ options: { minutes: text, rounds: text, seed: text, only: text } }).values;
  } catch (error) {
    const expected = '--minutes N, --rounds N, --seed N, --only FAULT';
    throw new UsageError(`${asError(error).message}; expected ${expected}`);
  }
}

function faultsNamed(part: string): string[] {
  const all = Object.keys(faults);
  const names = all.filter((name) => name.includes(part));
  if (names.length > 0) return names;
  throw new UsageError(`no fault is called "${part}". There are:\n  ${all.join('\n  ')}`);
}

// Whatever ends this process, its mounts go with it; the peers end with their input.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130));

await runCheck('torture', async () => {
  const values = readOptions();
  const rounds = values.rounds === undefined ? Infinity : wholeNumber('rounds', values.rounds);
  const minutes = Number(values.minutes ?? (values.rounds === undefined ? 1 : Infinity));
  const seed = Number(values.seed ?? Date.now() % 1_000_000);
  if (!(minutes > 0) || !Number.isSafeInteger(seed)) {
    throw new UsageError('expected --minutes above 0 and a whole number for --seed');
  }
  const options = { minutes, rounds, seed, names: faultsNamed(values.only ?? '') };
  const { faults: count, kinds, answered, unknown } = await torture(options);
  return `${count} faults of ${kinds} kinds, ${answered} operations answered, ${unknown} unknown`;
});
process.exit();
