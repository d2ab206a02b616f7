import { writeFile } from 'node:fs/promises';
import process from 'node:process';
import { killChildren } from '../processes/cluster/program.ts';
import { buildEtcd } from './measure/etcd.ts';
import { lookAtMachine } from './measure/machine.ts';
import type { Runner, Sample } from './measure/round.ts';
import { newRunner } from './measure/runners.ts';
import { checkSameResults } from './measure/same-results.ts';
import type { Contender } from './plan/contenders.ts';
import { roundsOf, secondsOf } from './plan/estimate.ts';
import { type Plan, planOf, secondsOfRun } from './plan/plan.ts';
import type { Row } from './plan/rows.ts';
import { originOf, progressOf, tablesOf } from './report/report.ts';
import type { Results, RowResult } from './report/results.ts';

const MAX_REPEATS = 3;

/** Repeats a round that has measured nothing, as when the leader changed. */
async function roundOf(runner: Runner, { name }: Contender): Promise<Sample> {
  for (let left = MAX_REPEATS; ; left -= 1) {
    try {
      return await runner.round();
    } catch (error) {
      if (left === 0) throw error;
      console.error(`${name}: a round is made again: ${String(error)}\n${runner.logs?.() ?? ''}`);
    }
  }
}

/** The contenders take turns, so that whatever the machine does meanwhile does it to both. */
async function measureRow(row: Row, plan: Plan): Promise<RowResult> {
  const samples: [Sample[], Sample[]] = [[], []];
  const runners = new Map<0 | 1, Runner>();
  try {
    for (const side of [0, 1] as const) runners.set(side, await newRunner(row, side, plan.length));
    for (let round = 0; round < roundsOf(row, plan); round += 1) {
      for (const [side, runner] of runners) {
        samples[side].push(await roundOf(runner, row.pair[side]));
      }
    }
  } finally {
    await Promise.all([...runners.values()].map((runner) => runner.close()));
  }
  return { row, samples };
}

/** Says what begins, and how long it will take. */
function announce(name: string, seconds: number): void {
  const time = new Date().toTimeString().slice(0, 8);
  const length = seconds < 100 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;
  console.error(`${time} ${name}: about ${length}`);
}

/** Measures the rows that `args` ask for. Each is printed and saved when it ends. */
export async function run(args: string[]): Promise<void> {
  let plan: Plan;
  try {
    plan = planOf(args);
  } catch (error) {
    console.error(
      `${error instanceof Error ? error.message : String(error)}\n\nSee npm run bench -- --help`,
    );
    process.exitCode = 2;
    return;
  }
  const kinds = new Set(plan.rows.map(({ pair }) => pair[1].kind));
  const etcd = kinds.has('etcd') ? buildEtcd() : null;
  announce('everything', secondsOfRun(plan));
  if (kinds.has('go')) await checkSameResults();
  const rows: RowResult[] = [];
  const command = args.length === 0 ? 'npm run bench' : `npm run bench -- ${args.join(' ')}`;
  const machine = await lookAtMachine();
  const results: Results = { date: new Date().toISOString(), command, machine, etcd, rows };
  for (const row of plan.rows) {
    announce(row.id, secondsOf(row, plan));
    try {
      const result = await measureRow(row, plan);
      rows.push(result);
      console.error(progressOf(result));
      if (plan.json !== null) await writeFile(plan.json, `${JSON.stringify(results, null, 1)}\n`);
    } catch (error) {
      // The others are worth having.
      console.error(`${row.id} is left out:`, error);
      process.exitCode = 1;
      await killChildren();
    }
  }
  console.log(`\n${tablesOf(rows)}\n\n${originOf(results)}`);
}
