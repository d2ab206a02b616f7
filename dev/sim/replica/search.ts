import process from 'node:process';
import { parseArgs } from 'node:util';
import { BranchWatch, MARKED_IN_REPLICAS } from '../branches.ts';
import { replaceMachines } from './replacements.ts';
import { runReplicas } from './run.ts';

/** In one of so many runs, somebody restores backups. */
const RESTORES_EVERY = 3;

/**
 * Runs replicas with clients and faults, seed after seed, until all are done:
 * `npm run sim:replicas -- --seed 1 --count 100`. With `--discover` they find each other by gossip,
 * and machines are lost for good and replaced. With `--coverage` it fails if a branch that a
 * comment marks with `Limit:` never ran.
 */
async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      count: { type: 'string', default: '1' },
      discover: { type: 'boolean', default: false },
      coverage: { type: 'boolean', default: false },
    },
  });
  const first = Number(values.seed);
  const end = first + Number(values.count);
  const branches = values.coverage ? new BranchWatch() : null;
  const totals = new Map<string, number>();
  const startedMs = performance.now();
  let failures = 0;
  for (let seed = first; seed < end; seed += 1) {
    // A restore may take back what clients were told, so most runs have none.
    const restores = seed % RESTORES_EVERY === 0;
    const run = values.discover ? replaceMachines(seed) : runReplicas({ seed, restores });
    const { problems, ...counts } = await run;
    for (const [name, count] of Object.entries(counts)) {
      totals.set(name, (totals.get(name) ?? 0) + count);
    }
    if (problems.length === 0) continue;
    failures += 1;
    console.error(`seed ${seed}:\n  ${problems.join('\n  ')}`);
  }
  const seconds = (performance.now() - startedMs) / 1000;
  const sums = Array.from(totals, ([name, total]) => `${total} ${name}`).join(', ');
  console.log(
    `${end - first} seeds in ${seconds.toFixed(1)} s, ${failures} with problems: ${sums}`,
  );
  const gaps = (await branches?.unreached(MARKED_IN_REPLICAS)) ?? [];
  if (gaps.length > 0) console.error(`never reached: ${gaps.join('; ')}`);
  return failures + gaps.length === 0 ? 0 : 1;
}

process.exitCode = await main();
