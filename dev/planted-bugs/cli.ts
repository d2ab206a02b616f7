import { writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { Piscina } from 'piscina';
import { mutants } from './index.ts';
import { CAUGHT_AT, caughtAt, type Hunt, type Hunted } from './run.ts';

/** Writes down which seeds caught the bugs. */
async function remember(seeds: ReadonlyMap<string, number>): Promise<void> {
  const known = new Map([...Object.entries(caughtAt), ...seeds]);
  const rows = mutants
    .filter(({ name }) => known.has(name))
    .map(({ name }) => [name, known.get(name)]);
  await writeFile(CAUGHT_AT, `${JSON.stringify(Object.fromEntries(rows), null, 2)}\n`);
}

/** Hunts every planted bug, or those that are named, and says how many runs each took. */
async function main(): Promise<number> {
  const options = { fresh: { type: 'boolean', default: false } } as const;
  const { values, positionals: names } = parseArgs({ options, allowPositionals: true });
  const chosen = mutants.filter(({ name }) => names.length === 0 || names.includes(name));
  const unknown = names.filter((name) => !chosen.some((mutant) => mutant.name === name));
  if (unknown.length > 0) {
    console.error(`expected names of bugs in dev/planted-bugs/, got ${unknown.join(', ')}`);
    return 2;
  }
  const counts: number[] = [];
  const seeds = new Map<string, number>();
  const threads = new Piscina<Hunt, Hunted>({
    filename: new URL('./run.js', import.meta.url).href,
    name: 'huntByName',
    maxThreads: availableParallelism(),
  });
  const hunts = chosen.map(async (mutant) => {
    const { name } = mutant;
    const { runs, seed, found, unplanted } = await threads.run({ name, isFresh: values.fresh });
    const end = runs === null ? `NOT CAUGHT in ${mutant.seeds}` : `${runs}`;
    console.log(`${name.padEnd(34)} ${end.padStart(5)}  ${unplanted ?? found}`);
    if (runs !== null) counts.push(runs);
    if (seed !== null) seeds.set(name, seed);
  });
  await Promise.all(hunts).finally(() => threads.destroy());
  if (values.fresh) await remember(seeds);
  counts.sort((a, b) => a - b);
  const median = counts[Math.floor(counts.length / 2)] ?? 0;
  console.log(`${counts.length} of ${chosen.length} caught, median ${median} runs`);
  return counts.length === chosen.length && counts.length > 0 && median < 500 ? 0 : 1;
}

process.exitCode = await main();
