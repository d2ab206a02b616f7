import { readFileSync } from 'node:fs';
import process from 'node:process';
import { runSimulation } from '../sim/raft/simulator.ts';
import { mutants } from './index.ts';
import { editsOf, type Mutant } from './mutant.ts';
import { plant, sourcePath } from './plant.ts';

/** A JSON file with the content of {@link caughtAt}; `--fresh` hunts from seed 1 and writes it. */
export const CAUGHT_AT = sourcePath('dev/planted-bugs/caught-at.json');

/** The seed that last caught each planted bug, where the next hunt for it begins. */
export const caughtAt: Readonly<Record<string, number>> = JSON.parse(
  readFileSync(CAUGHT_AT, 'utf8'),
);

/** The error of a JavaScript engine for an undefined name. */
const NO_SUCH_NAME = /is not (?:defined|a function|a constructor)/;

/** What became of a planted bug. */
export interface Hunted {
  /** How many runs it took until an invariant caught it; `null` when none did. */
  readonly runs: number | null;
  /** The seed that caught it; `null` when none did. */
  readonly seed: number | null;
  /** The violation that this invariant reported. */
  readonly found: string;
  /** What the unplanted code did wrong with a seed that caught the bug; `null` for nothing. */
  readonly unplanted: string | null;
}

/**
 * Runs a planted bug on seed after seed, from `first` on and then from 1, until an invariant fails.
 * The code as it is must be clean on that seed.
 */
export async function hunt(mutant: Mutant, first = caughtAt[mutant.name] ?? 1): Promise<Hunted> {
  const planted = await plant(editsOf(mutant));
  for (let runs = 1; runs <= mutant.seeds; runs += 1) {
    const seed = ((first + runs - 2) % mutant.seeds) + 1;
    // Most of them need late or duplicated messages, which the real transport does not give.
    const quiet = { realTransport: false, noticesDeadLeaders: false, segmentBytes: 0 };
    const own = mutant.run?.profile;
    const profile = own === undefined ? {} : { ...quiet, ...own };
    const options = { ...mutant.run, profile, seed, traceLines: 0 };
    const { violation } = await planted.runSimulation(options);
    if (violation === null) continue;
    const found = `${violation.invariant}: ${violation.message}`;
    // The code around the bug has changed: what is planted is another bug now, and easier to find.
    if (NO_SUCH_NAME.test(found)) return { runs: null, seed: null, found, unplanted: null };
    const { violation: without } = await runSimulation(options);
    if (without !== null) {
      const unplanted = `seed ${seed}: ${without.invariant}: ${without.message}`;
      return { runs: null, seed: null, found, unplanted };
    }
    return { runs, seed, found, unplanted: null };
  }
  return { runs: null, seed: null, found: 'nothing', unplanted: null };
}

/** A task for a worker thread. It names the bug, because a function cannot be sent to a thread. */
export interface Hunt {
  readonly name: string;
  /** Begins at seed 1, not at the seed that last caught the bug. */
  readonly isFresh: boolean;
}

/** {@link hunt} in a worker thread. */
export function huntByName({ name, isFresh }: Hunt): Promise<Hunted> {
  const mutant = mutants.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`there is no planted bug ${name}`);
  // Each bundle has its own copy of the log output, which listens for the exit of the process.
  process.setMaxListeners(mutants.length + 10);
  return hunt(mutant, isFresh ? 1 : undefined);
}
