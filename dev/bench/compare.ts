import { execFileSync } from 'node:child_process';
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { buildEmulator, probeEmulator } from './measure/emulator.ts';
import { describeMachine } from './measure/machine.ts';
import { newRunner } from './measure/runners.ts';
import { checkSameResults } from './measure/same-results.ts';
import { Trial } from './measure/trial.ts';
import { type Contender, labelOf } from './plan/contenders.ts';
import {
  estimateSeconds,
  initialWarmUpSeconds,
  MIN_ROUNDS,
  needsScreening,
  type Plan,
  parsePlan,
  RESULTS_FILE,
  roundsOf,
  screeningPlan,
} from './plan/plan.ts';
import { isEmulated, type Row } from './plan/rows.ts';
import { formatNumber } from './report/markdown.ts';
import { formatEnvironment, formatFailures, formatRow } from './report/report.ts';
import {
  fastestBaseline,
  hasFullCollection,
  medianOf,
  type Results,
  type RowResult,
  serialize,
  unequalWork,
  withFastestBaselines,
} from './report/results.ts';
import { warmCompileCache } from './warm-cache.ts';

const EVIDENCE_FILE = join(tmpdir(), `quorate-bench-${process.pid}.log`);

function newTrial(row: Row, contender: Contender, warmUpSeconds: number): Trial {
  return new Trial(contender, {
    warmUpSeconds,
    newRunner: () => newRunner(row, contender),
    async saveEvidence(event, details) {
      const title = `${row.id}, ${labelOf(contender)}: ${event}`;
      console.error(`${title}; the server logs are in ${EVIDENCE_FILE}`);
      await appendFile(EVIDENCE_FILE, `=== ${new Date().toISOString()} ${title}\n${details}\n`);
    },
  });
}

/** Adds service rounds, up to twice the usual number, until the leader has collected its heap. */
async function runUntilFullCollection(trial: Trial, { length }: Plan): Promise<void> {
  for (let added = 0; added < MIN_ROUNDS && !hasFullCollection(trial.series); added += 1) {
    await trial.round(length);
  }
}

/** Alternates between contenders, so that background noise affects them equally. */
async function runInterleaved(trials: readonly Trial[], row: Row, plan: Plan): Promise<void> {
  await Promise.all(trials.map((trial) => trial.start()));
  for (let round = 0; round < roundsOf(row, plan); round += 1) {
    // Rotate the order, so that no contender is always the first to run.
    const first = round % trials.length;
    for (const trial of [...trials.slice(first), ...trials.slice(0, first)]) {
      await trial.round(plan.length);
    }
  }
  if (row.kind === 'service' && plan.rounds >= MIN_ROUNDS) {
    for (const trial of trials) await runUntilFullCollection(trial, plan);
  }
  await Promise.all(trials.map((trial) => trial.close()));
}

/** Measures every candidate briefly, and returns the fastest one for each store. */
async function screenBaselines(row: Row, plan: Plan): Promise<Contender[]> {
  const selected: Contender[] = [];
  for (const name of new Set(row.baselines.map((candidate) => candidate.name))) {
    const candidates = row.baselines.filter((candidate) => candidate.name === name);
    const trials = candidates.map((candidate) => newTrial(row, candidate, 0));
    await runInterleaved(trials, row, screeningPlan(row, plan));
    const baselines = trials.map(({ series }) => series);
    for (const series of baselines) {
      console.error(`  ${labelOf(series.contender)}: ${formatNumber(medianOf(series))} ms`);
    }
    // If every candidate failed, keep one, so that the results record its failures.
    const fastest = fastestBaseline({ kind: row.kind, baselines }) ?? baselines[0];
    if (fastest !== undefined) selected.push(fastest.contender);
  }
  return selected;
}

/** Removes the emulated rows if this machine cannot emulate a disk. */
function supportedRows(rows: readonly Row[]): readonly Row[] {
  if (!rows.some(isEmulated)) return rows;
  buildEmulator();
  const failure = probeEmulator();
  if (failure === null) return rows;
  console.error(`skipping the emulated rows, which need root, FUSE and loop devices: ${failure}`);
  console.error('without them, this run cannot be published');
  return rows.filter((row) => !isEmulated(row));
}

async function measureRow(row: Row, plan: Plan): Promise<RowResult> {
  const trialOf = (contender: Contender) =>
    newTrial(row, contender, initialWarmUpSeconds(row, contender, plan));
  const ours = row.ours.map(trialOf);
  const selected = needsScreening(row) ? await screenBaselines(row, plan) : row.baselines;
  const baselines = selected.map(trialOf);
  const all = [...ours, ...baselines];
  const groups = row.hasLargeHeap ? all.map((trial) => [trial]) : [all];
  for (const group of groups) await runInterleaved(group, row, plan);
  return {
    id: row.id,
    name: row.name,
    kind: row.kind,
    hasLargeHeap: row.hasLargeHeap === true,
    ours: ours.map(({ series }) => series),
    baselines: baselines.map(({ series }) => series),
  };
}

const minutes = (seconds: number): string => `${(seconds / 60).toFixed(1)} min`;

/** Measures the rows selected by `args`, printing and saving each as it finishes. */
export async function run(args: string[]): Promise<void> {
  let plan: Plan;
  try {
    plan = parsePlan(args);
  } catch (error) {
    console.error(
      `${error instanceof Error ? error.message : String(error)}\n\nSee npm run bench -- --help`,
    );
    process.exitCode = 2;
    return;
  }
  warmCompileCache();
  plan = { ...plan, rows: supportedRows(plan.rows) };
  if (plan.reusesSettings) {
    const published: Results = JSON.parse(await readFile(RESULTS_FILE, 'utf8'));
    plan = { ...plan, rows: plan.rows.map((row) => withFastestBaselines(row, published.rows)) };
  }
  const kinds = new Set(plan.rows.flatMap(({ baselines }) => baselines.map(({ kind }) => kind)));
  if (kinds.has('go')) await checkSameResults();
  const rows: RowResult[] = [];
  const command = args.length === 0 ? 'npm run bench' : `npm run bench -- ${args.join(' ')}`;
  const machine = await describeMachine();
  const describe = ['describe', '--always', '--dirty', '--abbrev=8', '--exclude=*'];
  const commit = execFileSync('git', describe, { encoding: 'utf8' }).trim();
  const results: Results = { date: new Date().toISOString(), commit, command, machine, rows };
  for (const [at, row] of plan.rows.entries()) {
    const left = minutes(estimateSeconds(plan.rows.slice(at), plan));
    const time = `${minutes(process.uptime())} elapsed, about ${left} left`;
    console.error(`[${at + 1}/${plan.rows.length}] ${row.id}: ${time}`);
    const result = await measureRow(row, plan);
    rows.push(result);
    if (plan.json !== null) await writeFile(plan.json, serialize(results));
    console.log(`${formatRow(result)}\n`);
    const isIncomplete = [...result.ours, ...result.baselines].some(
      ({ samples }) => samples.length < roundsOf(row, plan),
    );
    const mismatch = unequalWork(result);
    if (mismatch !== null) console.error(mismatch);
    if (isIncomplete || mismatch !== null) process.exitCode = 1;
  }
  console.log(`${formatFailures(rows)}\n\n${formatEnvironment(results)}`);
  console.error(`finished in ${minutes(process.uptime())}`);
}
