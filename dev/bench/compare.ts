import { writeFile } from 'node:fs/promises';
import process from 'node:process';
import { killChildren } from '../processes/cluster/program.ts';
import { buildEtcd } from './measure/etcd.ts';
import { lookAtMachine } from './measure/machine.ts';
import { noRaftRunner } from './measure/no-raft.ts';
import type { Runner, Sample } from './measure/round.ts';
import { newRunner } from './measure/runners.ts';
import { checkSameResults } from './measure/same-results.ts';
import { NO_RAFT } from './plan/contenders.ts';
import { roundsOf, secondsOf, warmUpRoundsOf } from './plan/estimate.ts';
import { type Plan, planOf, secondsOfRun } from './plan/plan.ts';
import type { Row } from './plan/rows.ts';
import { aimsOf, originOf, progressOf, tablesOf } from './report/report.ts';
import type { Results, RowResult } from './report/results.ts';

const MAX_REPEATS = 3;

/** Repeats a round that has measured nothing, as when the leader changed. */
async function roundOf(runner: Runner, name: string): Promise<Sample> {
  for (let left = MAX_REPEATS; ; left -= 1) {
    try {
      return await runner.round();
    } catch (error) {
      if (left === 0) throw error;
      console.error(`${name}: a round is made again: ${String(error)}\n${runner.logs?.() ?? ''}`);
    }
  }
}

/** The contenders take turns, so that whatever the machine does meanwhile does it to all. */
async function measureRow(row: Row, plan: Plan): Promise<RowResult> {
  const samples: [Sample[], Sample[]] = [[], []];
  const limit: Sample[] = [];
  const turns: [name: string, runner: Runner, rounds: Sample[]][] = [];
  try {
    for (const side of [0, 1] as const) {
      turns.push([row.pair[side].name, await newRunner(row, side, plan.length), samples[side]]);
    }
    if (row.kind === 'load' && row.hasLimit === true) {
      turns.push([NO_RAFT, await noRaftRunner(row, plan.length), limit]);
    }
    for (let round = -warmUpRoundsOf(row, plan); round < roundsOf(row, plan); round += 1) {
      for (const [name, runner, rounds] of turns) {
        const sample = await roundOf(runner, name);
        if (round >= 0) rounds.push(sample);
      }
    }
  } finally {
    await Promise.all(turns.map(([, runner]) => runner.close()));
  }
  return limit.length === 0 ? { row, samples } : { row, samples, limit };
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
  console.log(`\n${tablesOf(rows)}\n\n${aimsOf(rows)}\n\n${originOf(results)}`);
}
