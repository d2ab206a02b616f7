import { mkdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import process from 'node:process';
import { killChildren } from '../processes/cluster/child-process.ts';
import { measureDiscovery } from './measure/discovery.ts';
import { lookAtMachine } from './measure/machine.ts';
import type { Runner, Sample } from './measure/round.ts';
import { newRunner } from './measure/runners.ts';
import { checkSameResults } from './measure/same-results.ts';
import { type ContenderName, contenders } from './plan/contenders.ts';
import { roundsOf, secondsOf } from './plan/estimate.ts';
import { DISCOVERY_FACTOR, type Plan, planOf, secondsOfRun } from './plan/plan.ts';
import { DISCOVERY, type Row } from './plan/rows.ts';
import { detailsOf, originOf, summaryOf } from './report/report.ts';
import type { Results, RowResult } from './report/results.ts';

const MAX_REPEATS = 3;

/** Repeats a round in which the leader changed: it has measured nothing. */
async function roundOf(runner: Runner, repeat: (error: unknown) => void): Promise<Sample> {
  for (let left = MAX_REPEATS; ; left -= 1) {
    try {
      return await runner.round();
    } catch (error) {
      if (left === 0) throw error;
      repeat(error);
    }
  }
}

/** The contenders take turns, so that whatever the machine does meanwhile does it to all. */
async function measureRow(row: Row, plan: Plan): Promise<RowResult> {
  const runners = new Map<ContenderName, Runner>();
  const samples: Partial<Record<ContenderName, Sample[]>> = {};
  const repeated: Partial<Record<ContenderName, number>> = {};
  const rounds = Math.max(...row.contenders.map((name) => roundsOf(row, name, plan)));
  try {
    for (const name of row.contenders) {
      runners.set(name, await newRunner(row, contenders[name], plan.length));
    }
    for (let round = 0; round < rounds; round += 1) {
      for (const [name, runner] of runners) {
        if (round >= roundsOf(row, name, plan)) continue;
        const sample = await roundOf(runner, (error) => {
          repeated[name] = (repeated[name] ?? 0) + 1;
          console.error(`${contenders[name].name}: a round is made again: ${String(error)}`);
          console.error(runner.logs());
        });
        samples[name] = [...(samples[name] ?? []), sample];
      }
    }
  } finally {
    for (const runner of runners.values()) await runner.close();
  }
  return { row, samples, repeated };
}

/** Says what begins, and how long it will take. */
function announce(name: string, seconds: number): void {
  const time = new Date().toTimeString().slice(0, 8);
  const length = seconds < 100 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;
  console.error(`${time} ${name}: about ${length}`);
}

/** Measures the rows that `args` ask for, and prints their tables. */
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
  announce('everything', secondsOfRun(plan));
  if (plan.rows.length > 0) await checkSameResults();
  const machine = await lookAtMachine();
  const rows: RowResult[] = [];
  const quoted = args.map((arg) => (arg.includes(' ') ? `"${arg}"` : arg));
  const command = ['npm run bench --', ...quoted].join(' ').replace(/ --$/, '');
  const report = async (discovery: Results['discovery'] = []): Promise<Results> => {
    const results = { date: new Date().toISOString(), command, machine, rows, discovery };
    if (plan.json === null) return results;
    await mkdir(path.dirname(plan.json), { recursive: true });
    await writeFile(plan.json, `${JSON.stringify(results, null, 1)}\n`);
    return results;
  };
  for (const row of plan.rows) {
    announce(row.name, secondsOf(row, plan));
    try {
      rows.push(await measureRow(row, plan));
      await report();
    } catch (error) {
      // The others are worth having.
      console.error(`${row.name} is left out:`, error);
      process.exitCode = 1;
      await killChildren();
    }
  }
  const { discoverySeconds } = plan;
  if (discoverySeconds > 0) announce(DISCOVERY, DISCOVERY_FACTOR * discoverySeconds);
  const discovery = discoverySeconds > 0 ? await measureDiscovery(discoverySeconds) : [];
  const results = await report(discovery);
  console.log([originOf(results), summaryOf(results), detailsOf(results)].join('\n\n'));
}
