import process from 'node:process';
import { parseArgs } from 'node:util';
import { BranchWatch } from '../branches.ts';
import { gapsOf } from './coverage.ts';
import { judgeNeedlessWork } from './needless-work.ts';
import type { SimulationOptions, SimulationResult } from './run-options.ts';
import { shrink } from './shrink.ts';
import { describeFailure, runSimulation } from './simulator.ts';

const USAGE =
  'usage: npm run sim -- [--seed N] [--count N | --minutes N] [--nodes 1..7] [--steps N] ' +
  '[--duration MS] [--work-every MS] [--proposals N] [--lines N] [--coverage]';

const number = { type: 'string' } as const;
const OPTIONS = {
  seed: number,
  count: number,
  minutes: number,
  nodes: number,
  steps: number,
  duration: number,
  'work-every': number,
  proposals: number,
  lines: number,
  coverage: { type: 'boolean', default: false },
} as const;

/** What a run is given beside its seed. */
const RUN_FLAGS = ['nodes', 'steps', 'duration', 'work-every', 'proposals'] as const;

/** Seeds of a hunt are drawn below this. */
const MAX_SEED = 2 ** 31;
const TELL_EVERY_MS = 10_000;

function readArguments() {
  const { values } = parseArgs({ options: OPTIONS });
  const numberOf = (name: Exclude<keyof typeof OPTIONS, 'coverage'>): number | undefined => {
    const text = values[name];
    if (text === undefined) return undefined;
    if (Number.isSafeInteger(Number(text))) return Number(text);
    throw new Error(`--${name} must be a whole number, got ${text}\n${USAGE}`);
  };
  const [nodes, steps, durationMs] = [numberOf('nodes'), numberOf('steps'), numberOf('duration')];
  const [workEveryMs, proposalsPerSecond] = [numberOf('work-every'), numberOf('proposals')];
  const run = {
    ...(nodes && { nodes }),
    ...(steps && { steps }),
    ...(durationMs && { durationMs }),
    profile: {
      ...(workEveryMs && { workEveryMs }),
      ...(proposalsPerSecond && { proposalsPerSecond }),
    },
  };
  const flags = RUN_FLAGS.map((name) => values[name] && ` --${name} ${values[name]}`).join('');
  const minutes = numberOf('minutes') ?? null;
  const seed = numberOf('seed') ?? (minutes === null ? 1 : Math.floor(Math.random() * MAX_SEED));
  const count = minutes === null ? (numberOf('count') ?? 1) : MAX_SEED;
  const traceLines = numberOf('lines') ?? 200;
  return { run, flags, first: seed, count, minutes, traceLines, coverage: values.coverage };
}

/** What a hunt has done so far. */
function describeHunt(results: readonly SimulationResult[], seconds: number): string {
  const sum = (of: (result: SimulationResult) => number): number =>
    results.reduce((all, result) => all + of(result), 0);
  const rate = (count: number): string => (count / seconds).toFixed(1);
  const virtualMinutes = sum(({ virtualMs }) => virtualMs) / 60_000;
  const loadedMinutes = sum(({ loadedMs }) => loadedMs) / 60_000;
  const proposalsPerSecond = sum(({ proposed }) => proposed) / (60 * loadedMinutes);
  const longestWait = Math.max(...results.map(({ recoveryTimeouts }) => recoveryTimeouts));
  return (
    `${results.length} seeds in ${seconds.toFixed(1)} s: ${rate(results.length)} seeds/s, ` +
    `${rate(sum(({ events }) => events))} steps/s, ` +
    `${rate(sum(({ strikes }) => strikes.length))} faults/s, ` +
    `${virtualMinutes.toFixed(1)} virtual minutes, ` +
    `${loadedMinutes.toFixed(1)} of them with faults and ` +
    `${proposalsPerSecond.toFixed(0)} proposals a virtual second, ` +
    `${sum(({ acknowledged }) => acknowledged)} acknowledged commands, ` +
    `${sum(({ isDecided }) => (isDecided ? 0 : 1))} histories undecided, ` +
    `progress after ${longestWait.toFixed(1)} election timeouts at most`
  );
}

function describeClean(result: SimulationResult): string {
  const { seed, events, acknowledged, committed, newestTerm, traceHash } = result;
  return (
    `seed ${seed}: clean, ${events} steps, ${committed} committed, ` +
    `${acknowledged} acknowledged, term ${newestTerm}, trace ${traceHash}`
  );
}

/** Says what broke, with as few faults as it needs, and how to see it again. */
async function report(options: SimulationOptions, flags: string): Promise<void> {
  const shrunk = await shrink(options);
  if (shrunk === null) throw new Error(`seed ${options.seed} breaks no rule when it runs again`);
  const { result, runs } = shrunk;
  console.error(describeFailure(result, flags));
  console.error(`${result.strikes.length} faults are needed, found in ${runs} runs`);
}

/** Runs seeds one after the other; stops at the first that breaks a rule. Gives the exit code. */
async function main(): Promise<number> {
  const { run, flags, first, count, minutes, traceLines, coverage } = readArguments();
  if (minutes !== null) console.log(`hunting from seed ${first} for ${minutes} minutes`);
  const branches = coverage ? new BranchWatch() : null;
  const results: SimulationResult[] = [];
  const startMs = performance.now();
  const seconds = (): number => (performance.now() - startMs) / 1000;
  let toldMs = startMs;
  for (let seed = first; seed < first + count; seed += 1) {
    // A hunt writes nothing down: a run that breaks a rule is run again.
    const lines = minutes === null ? traceLines : 0;
    const result = await runSimulation({ ...run, seed, traceLines: lines });
    if (result.violation !== null) {
      await report({ ...run, seed, traceLines }, flags);
      return 1;
    }
    results.push({ ...result, trace: [] });
    if (minutes === null) {
      if (count === 1) console.log(result.trace.join('\n'));
      console.log(describeClean(result));
    } else if (seconds() > minutes * 60) {
      break;
    } else if (performance.now() - toldMs > TELL_EVERY_MS) {
      toldMs = performance.now();
      console.log(describeHunt(results, seconds()));
    }
  }
  const loadedMs = results.reduce((sum, result) => sum + result.loadedMs, 0);
  const needless = judgeNeedlessWork(
    results.map((result) => result.needless),
    loadedMs,
  );
  console.log(`${describeHunt(results, seconds())}, ${needless.text}`);
  if (needless.isTooMuch) {
    console.error('the servers do more for nothing than dev/sim/raft/needless-work.ts allows');
    return 1;
  }
  if (branches === null) return 0;
  const gaps = [...gapsOf(results), ...(await branches.unreached())];
  if (gaps.length === 0) return 0;
  console.error(`never reached: ${gaps.join('; ')}`);
  return 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
