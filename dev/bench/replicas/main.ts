import { resolve } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { ROOT } from '../../root.ts';
import { positive } from '../plan/plan.ts';
import { shown, tableHead, tableRow } from '../report/report.ts';
import { median } from '../statistics.ts';
import { type Cluster, type ReplicaRow, replicaRows } from './rows.ts';
import { askAll, newWorkers, type Workers } from './workers.ts';

const MAX_REPEATS = 3;

/** The workers with the leader first, and its term. */
async function lookAt({ all }: Workers): Promise<{ cluster: Cluster; term: number }> {
  const statuses = await askAll(all, { kind: 'stop' });
  const at = statuses.findIndex(({ isLeader }) => isLeader);
  const [leader, first, second] = [...all.slice(at), ...all.slice(0, at)];
  if (!leader || !first || !second) throw new Error('expected three replicas');
  return { cluster: [leader, first, second], term: statuses[at]?.term ?? Number.NaN };
}

/** Repeats a round in which the leader changed: it has measured nothing. */
async function roundOf(row: ReplicaRow, workers: Workers): Promise<readonly number[]> {
  for (let repeats = 0; repeats <= MAX_REPEATS; repeats += 1) {
    const { cluster, term } = await lookAt(workers);
    const numbers = await row.round(cluster);
    if ((await lookAt(workers)).term === term) return numbers;
    console.error('the leader has changed: a round is made again');
  }
  throw new Error(`the leader has changed in ${MAX_REPEATS + 1} rounds in a row`);
}

/** The median figure, its lowest and highest, and the medians of what it is the ratio of. */
function cellOf(rounds: readonly (readonly number[])[]): string {
  const figures = rounds.map(([above = Number.NaN, below = 1]) => above / below);
  const parts = rounds[0]?.map((_, at) => median(rounds.map((round) => round[at] ?? Number.NaN)));
  const ratio = parts?.length === 2 ? `; ${parts.map(shown).join(' / ')}` : '';
  const range = `${shown(Math.min(...figures))} to ${shown(Math.max(...figures))}`;
  return `**${shown(median(figures))}** (${range}${ratio})`;
}

/** The builds take turns, so that whatever the machine does meanwhile does it to all. */
async function cellsOf(row: ReplicaRow, builds: string[], rounds: number): Promise<string[]> {
  const results = new Map<Workers, (readonly number[])[]>();
  try {
    for (const build of builds) {
      const workers = await newWorkers(build);
      results.set(workers, []);
      await Promise.all(workers.all.map((worker) => worker.start()));
      await row.prepare((await lookAt(workers)).cluster);
    }
    for (let round = 0; round < rounds; round += 1) {
      for (const [workers, made] of results) made.push(await roundOf(row, workers));
    }
    return [...results.values()].map(cellOf);
  } finally {
    for (const workers of results.keys()) await workers.close();
  }
}

/** Measures locks and the map of this build, and of those that `--beside` names. */
export async function run(args: string[]): Promise<void> {
  const [text, texts] = [{ type: 'string' }, { type: 'string', multiple: true }] as const;
  const quickly = { quick: { type: 'boolean' } } as const;
  const options = { ...quickly, beside: texts, only: texts, rounds: text, seconds: text };
  const { values } = parseArgs({ args, options });
  const { quick = false, beside = [], only = [''] } = values;
  const rounds = positive('rounds', values.rounds ?? (quick ? '1' : '3'));
  const seconds = positive('seconds', values.seconds ?? (quick ? '0.5' : '5'));
  const all = replicaRows({ seconds, divisor: quick ? 10 : 1 });
  const rows = all.filter(({ name }) => only.some((part) => name.includes(part)));
  if (rows.length === 0) {
    const names = all.map(({ name }) => `  ${name}`).join('\n');
    throw new Error(`--only: no row has such a name; there are\n${names}`);
  }
  const builds = [...beside.map((build) => resolve(build)), ROOT];
  console.log(tableHead(['', ...beside, 'this build', 'aim']).join('\n'));
  for (const row of rows) {
    try {
      console.log(tableRow([row.name, ...(await cellsOf(row, builds, rounds)), row.aim]));
    } catch (error) {
      // The others are worth having.
      console.error(`${row.name} is left out:`, error);
      process.exitCode = 1;
    }
  }
}
