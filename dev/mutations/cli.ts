/**
 * Applies each mutant (or only the named ones) and reports how many seeds the simulator needs to
 * detect it. A mutant that survives must fail its unit test. `--seeds 0` runs only those tests.
 * @module
 */
import { randomInt } from 'node:crypto';
import { mkdir, mkdtempDisposable, readFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { Piscina } from 'piscina';
import { asError } from '../../raft/errors.ts';
import { ROOT } from '../root.ts';
import { bundleSearches } from './bundle.ts';
import { mutants } from './list/index.ts';
import { applyMutant, type Mutant } from './mutant.ts';
import { type SearchResult, searchFor } from './search.ts';
import { failingTest } from './unit-test.ts';

const USAGE = 'usage: npm run test:mutation -- [NAME...] [--seed N] [--seeds N]';
/** The seed budget per mutant. The cost of a seed varies by simulator. */
const MAX_SEEDS = {
  raft: 80,
  smallDisks: 40,
  cluster: 100,
  replicas: 40,
  workers: 40,
  platform: 100,
  diagnosis: 100,
  gossip: 100,
} as const;
/** A mutant can cause an infinite loop. */
const SEED_LIMIT_MS = 60_000;
const MAX_TEXT_LENGTH = 120;

type Outcome =
  'found' | 'missed, but caught by its test' | 'NOT CAUGHT' | 'FAILING WITHOUT THE MUTANT';

/** Settings shared by all mutants in a run. */
interface Run {
  readonly firstSeed: number;
  readonly maxSeeds: number | undefined;
  /** The directory for the bundles. */
  readonly folder: string;
}

function readArguments() {
  const text = { type: 'string' } as const;
  const options = { seed: text, seeds: text };
  const { values, positionals: names } = parseArgs({ options, allowPositionals: true });
  const numberOf = (name: keyof typeof options): number | undefined => {
    const given = values[name];
    if (given === undefined) return undefined;
    if (/^\d+$/.test(given)) return Number(given);
    throw new Error(`--${name}: expected a non-negative integer, got ${given}`);
  };
  const unknown = names.find((name) => !mutants.some((mutant) => mutant.name === name));
  if (unknown !== undefined) throw new Error(`unknown mutant ${unknown}: see dev/mutations/list`);
  return {
    selected: mutants.filter(({ name }) => names.length === 0 || names.includes(name)),
    firstSeed: numberOf('seed') ?? randomInt(2 ** 30),
    maxSeeds: numberOf('seeds'),
  };
}

/** Runs the search in a new worker thread, so that no state leaks between mutants. */
async function searchInThread(mutant: Mutant, source: string, run: Run): Promise<SearchResult> {
  const { firstSeed, maxSeeds = MAX_SEEDS[mutant.search], folder } = run;
  const bundle = join(folder, `${mutant.name}.mjs`);
  await bundleSearches(bundle, { [mutant.file]: source });
  const thread = new Piscina<number, string | null>({ maxThreads: 1, idleTimeout: SEED_LIMIT_MS });
  // An error between two seeds ends the thread; the next seed gets a new one.
  thread.on('error', () => {});
  const runIn = (filename: string) => (seed: number) =>
    thread.run(seed, { filename, name: mutant.search, signal: AbortSignal.timeout(SEED_LIMIT_MS) });
  const mutated = runIn(bundle);
  const original = runIn(join(folder, 'original.mjs'));
  try {
    return await searchFor({ mutated, original, firstSeed, maxSeeds });
  } finally {
    await thread.destroy();
  }
}

/** Tests one mutant and prints the outcome. */
async function testMutant(mutant: Mutant, run: Run): Promise<Outcome> {
  const print = (text: string): void => console.log(`${mutant.name.padEnd(31)} ${text}`);
  const short = (text: string): string =>
    text
      .replace(/^(seed \d+: )+/, '')
      .replace(/\s+/g, ' ')
      .slice(0, MAX_TEXT_LENGTH);
  const source = applyMutant(await readFile(join(ROOT, mutant.file), 'utf8'), mutant);
  const { seeds, violation, originalViolation, warnings } = await searchInThread(
    mutant,
    source,
    run,
  );
  const [warning] = warnings;
  if (warning !== undefined) print(`warning (1 of ${warnings.length}): ${short(warning)}`);
  if (originalViolation !== null) {
    print(
      `${mutant.search} seed ${run.firstSeed + seeds - 1} FAILS WITHOUT THE MUTANT: ${originalViolation}`,
    );
    return 'FAILING WITHOUT THE MUTANT';
  }
  const after = `after ${seeds} ${seeds === 1 ? 'seed' : 'seeds'}`;
  if (violation !== null) {
    print(`found ${after}: ${short(violation)}`);
    return 'found';
  }
  const missed = `MISSED ${after}`;
  const failing = await failingTest(mutant);
  if (failing === null) {
    print(`${missed}, and NOT CAUGHT by ${mutant.test}: ${mutant.title}`);
    return 'NOT CAUGHT';
  }
  print(`${missed}; ${mutant.test} fails: ${short(failing)}`);
  return 'missed, but caught by its test';
}

async function main(): Promise<number> {
  const { selected, firstSeed, maxSeeds } = readArguments();
  console.log(`${selected.length} mutants; to reproduce: --seed ${firstSeed}`);
  const cache = join(ROOT, 'node_modules/.cache');
  await mkdir(cache, { recursive: true });
  await using scratch = await mkdtempDisposable(join(cache, 'mutations-'));
  const folder = scratch.path;
  const counts = new Map<Outcome, number>();
  const waiting = selected.values();
  const work = async (): Promise<void> => {
    for (const mutant of waiting) {
      const outcome = await testMutant(mutant, { firstSeed, maxSeeds, folder });
      counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
    }
  };
  await bundleSearches(join(folder, 'original.mjs'));
  await Promise.all(Array.from({ length: availableParallelism() }, work));
  console.log(Array.from(counts, ([outcome, count]) => `${count} ${outcome}`).join('; '));
  return counts.has('NOT CAUGHT') || counts.has('FAILING WITHOUT THE MUTANT') ? 1 : 0;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`${asError(error).message}\n${USAGE}`);
  process.exitCode = 2;
}
