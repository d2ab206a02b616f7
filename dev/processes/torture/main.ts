/**
 * Tortures real processes: `npm run torture -- --minutes N [--seed N] [--only FAULT]`. One fault
 * after the other, while clients write and read. In the end all nodes must agree, no term may have
 * had two leaders, and what the clients saw must be linearizable. With `--plant NAME`, or
 * `--plant all`, our nodes have a bug, and it must be found within the minutes.
 */
import process from 'node:process';
import { parseArgs } from 'node:util';
import { asError } from '../../../raft/errors.ts';
import { check, runCheck, UsageError } from '../e2e/run-check.ts';
import { faults } from './faults.ts';
import { type PlantedBug, plantedBugs, withPlanted } from './planted-bugs.ts';
import { Violation } from './rules.ts';
import { type TortureOptions, torture } from './torture.ts';

function faultsNamed(part: string): string[] {
  const names = Object.keys(faults).filter((name) => name.includes(part));
  if (names.length === 0) throw new UsageError(`no fault is called "${part}"`);
  return names;
}

function bugsNamed(name: string): readonly PlantedBug[] {
  const found = plantedBugs.filter((plant) => name === 'all' || plant.name === name);
  if (found.length > 0) return found;
  const known = plantedBugs.map((plant) => plant.name).join(', ');
  throw new UsageError(`no bug is called "${name}": there are ${known}, and all`);
}

/** True when torture finds the bug, by a rule that it must break. */
async function finds(plant: PlantedBug, options: TortureOptions): Promise<boolean> {
  const { name, title, fault, caughtBy } = plant;
  console.log(`${name}: ${title}`);
  const startMs = performance.now();
  let found = 'nothing';
  await withPlanted(plant, async (program) => {
    Object.assign(process.env, { INTEROP_PEER: program });
    const names = faultsNamed(fault);
    await torture({ ...options, names, isPlanted: true }).catch((error) => {
      found = asError(error).message;
      if (error instanceof Violation && caughtBy.includes(error.rule)) found = `caught: ${found}`;
    });
  });
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
  console.log(`${name} after ${seconds} s: ${found}`);
  return found.startsWith('caught: ');
}

// Whatever ends this process, its mounts go with it; the peers end with their input.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130));

await runCheck('torture', async () => {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({ options: { minutes: text, seed: text, only: text, plant: text } });
  const minutes = Number(values.minutes ?? (values.plant === undefined ? 1 : 3));
  const seed = Number(values.seed ?? Date.now() % 1_000_000);
  if (!(minutes > 0) || !Number.isSafeInteger(seed)) {
    throw new UsageError('expected --minutes above 0 and a whole number for --seed');
  }
  const options = { minutes, seed, names: faultsNamed(values.only ?? ''), isPlanted: false };
  if (values.plant === undefined) {
    const { faults: count, kinds, answered, unknown } = await torture(options);
    return `${count} faults of ${kinds} kinds, ${answered} operations answered, ${unknown} unknown`;
  }
  const missed: string[] = [];
  const chosen = bugsNamed(values.plant);
  for (const plant of chosen) if (!(await finds(plant, options))) missed.push(plant.name);
  check(missed.length === 0, `not found: ${missed.join(', ')}`);
  return `${chosen.length} planted bugs found`;
});
process.exit();
