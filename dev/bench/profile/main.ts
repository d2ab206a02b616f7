import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { Program } from '../../processes/cluster/program.ts';
import type { Runner } from '../measure/round.ts';
import { newRunner } from '../measure/runners.ts';
import { labelOf } from '../plan/contenders.ts';
import { parsePlan, type RoundDuration } from '../plan/plan.ts';
import { ACTIVITIES, sharesOf } from './shares.ts';

const MAX_REPORT_BYTES = 2 ** 28;

/** Samples all processors during one round, and returns the report of `perf`. */
async function profileRound(runner: Runner, length: RoundDuration, file: string): Promise<string> {
  // perf records while `cat` runs: from its first echo to the end of its input.
  const { child: perf, exited: ended } = new Program([
    'perf',
    'record',
    '-qaNB',
    '-F',
    '997',
    '-o',
    file,
    'cat',
  ]);
  perf.stderr.pipe(process.stderr);
  perf.stdin.write('\n');
  await Promise.race([once(perf.stdout, 'data'), ended]);
  if (perf.exitCode !== null) throw new Error('perf cannot sample all processors: run as root');
  try {
    await runner.round(length);
  } finally {
    perf.stdin.end();
    await ended;
  }
  const report = ['report', '-q', '-i', file, '-F', 'sample,comm,dso,sym', '-t', '\t'];
  return execFileSync('perf', report, { encoding: 'utf8', maxBuffer: MAX_REPORT_BYTES });
}

async function profileRows(args: string[]): Promise<void> {
  const { rows, length } = parsePlan(args);
  const directory = await mkdtemp(path.join(tmpdir(), 'quorate-profile-'));
  console.log(`| | ${ACTIVITIES.join(' | ')} |\n|${' --- |'.repeat(1 + ACTIVITIES.length)}`);
  const runs = rows.flatMap((row) => row.ours.map((contender) => ({ row, contender })));
  for (const [at, { row, contender }] of runs.entries()) {
    const runner = await newRunner(row, contender);
    try {
      // In the first round, V8 still optimizes the code.
      await runner.round(length);
      const report = await profileRound(runner, length, path.join(directory, `${at + 1}.data`));
      const cells = sharesOf(report).map((share) => `${Math.round(100 * share)} %`);
      console.log(`| ${row.id}: ${labelOf(contender)} | ${cells.join(' | ')} |`);
    } finally {
      await runner.close();
    }
  }
  console.log(`\nThe functions of the first row: perf report -i ${directory}/1.data`);
}

/** Prints what the processors do during a round of quorate, for each row of the benchmark. */
export async function run(args: string[]): Promise<void> {
  try {
    await profileRows(args);
  } catch (error) {
    console.error(`no profile (it needs Linux and perf): ${String(error)}`);
    process.exitCode = 1;
  }
}
