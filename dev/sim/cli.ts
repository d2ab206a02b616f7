import process from 'node:process';
import { parseArgs } from 'node:util';
import { asError } from '../../raft/errors.ts';
import { fillReleasedBlocks } from '../fixtures/released-blocks.ts';
import { clusterSearch } from './cluster/search.ts';
import { gossipSearch } from './gossip/search.ts';
import { RaftSearch } from './raft/search.ts';
import { smallDiskRun } from './raft/space/small-disk-runs.ts';
import {
  diagnosisSearch,
  nodeDiagnosisSearch,
  platformSearch,
  replicaSearch,
} from './replica/search.ts';
import type { Search } from './search.ts';

fillReleasedBlocks();

const USAGE = `usage: npm run sim -- [SIMULATOR] [options]
  SIMULATOR     raft (default), small-disks, cluster, replicas, platform, diagnosis,
                node-diagnosis or gossip
  --seed N      first seed; default 1, or random with --minutes
  --count N     number of seeds; default 1
  --minutes N   run for N minutes instead of a fixed count
  --lines N     print the last N trace lines; ignored for gossip
raft only:
  --nodes 1..7  --steps N  --duration MS  --work-every MS  --proposals N`;

const number = { type: 'string' } as const;
/** Flags other than the seed that affect a Raft run. */
const RUN_FLAGS = {
  nodes: number,
  steps: number,
  duration: number,
  'work-every': number,
  proposals: number,
};
const NUMBERS = { seed: number, count: number, minutes: number, lines: number, ...RUN_FLAGS };
type Numbers = Readonly<Partial<Record<keyof typeof NUMBERS, number>>>;

/** One in twenty of the raft simulator's seeds is such a run. */
function smallDiskSearch({ lines, printTrace }: Parameters<typeof replicaSearch>[0]): Search {
  return new RaftSearch(lines === undefined ? {} : { traceLines: lines }, printTrace, smallDiskRun);
}

const OTHER_SEARCHES = new Map([
  ['small-disks', smallDiskSearch],
  ['cluster', clusterSearch],
  ['replicas', replicaSearch],
  ['platform', platformSearch],
  ['diagnosis', diagnosisSearch],
  ['node-diagnosis', nodeDiagnosisSearch],
  ['gossip', gossipSearch],
]);
/** Exclusive upper bound for random seeds. */
const MAX_SEED = 2 ** 31;
const PROGRESS_INTERVAL_MS = 60_000;

function parseNumber(name: string, text: string): number {
  const value = Number(text);
  const isValid = name === 'minutes' ? Number.isFinite(value) : Number.isSafeInteger(value);
  if (isValid && (value > 0 || name === 'seed' || name === 'lines')) return value;
  throw new Error(`--${name}: invalid value ${text}`);
}

/** Returns the search, and the arguments (without `--seed`) that reproduce its runs. */
function chooseSearch(name: string, numbers: Numbers): { search: Search; again: string } {
  const given = Object.entries(numbers);
  const isOneRun = numbers.minutes === undefined && (numbers.count ?? 1) === 1;
  const printTrace = isOneRun ? console.log : null;
  if (name !== 'raft') {
    const search = OTHER_SEARCHES.get(name)?.({ lines: numbers.lines, printTrace });
    if (search === undefined) throw new Error(`unknown simulator: ${name}`);
    const [wrong] = given.find(([key]) => key in RUN_FLAGS) ?? [];
    if (wrong !== undefined) throw new Error(`--${wrong} applies only to the raft simulator`);
    return { search, again: name };
  }
  const { nodes, steps, duration, 'work-every': workEveryMs, proposals, lines } = numbers;
  if (nodes !== undefined && nodes > 7) throw new Error(`--nodes: expected 1 to 7, got ${nodes}`);
  const options = {
    ...(nodes && { nodes }),
    ...(steps && { steps }),
    ...(duration && { durationMs: duration }),
    ...(lines !== undefined && { traceLines: lines }),
    profile: {
      ...(workEveryMs && { workEveryMs }),
      ...(proposals && { proposalsPerSecond: proposals }),
    },
  };
  const flags = given.filter(([key]) => key in RUN_FLAGS).map(([key, n]) => `--${key} ${n}`);
  const search = new RaftSearch(options, printTrace);
  return { search, again: [name, ...flags].join(' ') };
}

function parseArguments() {
  const { values, positionals } = parseArgs({ options: NUMBERS, allowPositionals: true });
  const numbers: Numbers = Object.fromEntries(
    Object.entries(values).map(([name, text]) => [name, parseNumber(name, text)]),
  );
  const { seed, count, minutes } = numbers;
  if (count !== undefined && minutes !== undefined)
    throw new Error('--count and --minutes are mutually exclusive');
  return {
    ...chooseSearch(positionals.join(' ') || 'raft', numbers),
    first: seed ?? (minutes === undefined ? 1 : Math.floor(Math.random() * MAX_SEED)),
    count: minutes === undefined ? (count ?? 1) : Number.POSITIVE_INFINITY,
    limitMs: (minutes ?? Number.POSITIVE_INFINITY) * 60_000,
  };
}

/** Runs seeds sequentially until one violates an invariant. Returns the exit code. */
async function main(args: ReturnType<typeof parseArguments>): Promise<number> {
  const { search, again, first, count, limitMs } = args;
  if (count > 1) {
    console.log(`searching ${again} from seed ${first}`);
    // Runs create thousands of errors, and capturing their stack traces takes 5% of the time. A
    // single run keeps them.
    Error.stackTraceLimit = 0;
  }
  const startMs = performance.now();
  const elapsedMs = (): number => performance.now() - startMs;
  let done = 0;
  let reportedAtMs = 0;
  const reportProgress = (): void => {
    reportedAtMs = elapsedMs();
    console.log(`${done} seeds in ${(reportedAtMs / 1000).toFixed(1)} s: ${search.describe()}`);
  };
  for (; done < count && elapsedMs() < limitMs; done += 1) {
    if (elapsedMs() - reportedAtMs > PROGRESS_INTERVAL_MS) reportProgress();
    const seed = first + done;
    const failure = await search
      .run(seed)
      .catch((error) => `seed ${seed}: ${asError(error).stack}`);
    if (failure === null) continue;
    console.error(`${failure}\nto reproduce: npm run sim -- ${again} --seed ${seed}`);
    return 1;
  }
  reportProgress();
  return 0;
}

try {
  process.exitCode = await main(parseArguments());
} catch (error) {
  console.error(`${asError(error).message}\n${USAGE}`);
  process.exitCode = 2;
}
