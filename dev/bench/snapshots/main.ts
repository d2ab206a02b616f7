/**
 * Compares the cost of a snapshot taken inline, in a worker and by `typedFSM`. Each measurement runs
 * in a new process, and needs Linux: `npm run bench:snapshots -- [--objects N] [--rounds N]`.
 */

import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { parseIntegerFlags, runCheck } from '../../processes/command-line.ts';
import { median } from '../statistics.ts';
import { warmCompileCache } from '../warm-cache.ts';
import { METHODS, type Method, measureSnapshot, type SnapshotCost } from './measure.ts';

type Round = Record<Method, SnapshotCost>;

function measureInChild(method: Method): SnapshotCost {
  const args = ['--expose-gc', ...process.argv.slice(1)];
  const env = { ...process.env, SNAPSHOT_METHOD: method };
  const output = execFileSync(process.execPath, args, { env, encoding: 'utf8' });
  process.stdout.write(`${method} ${output}`);
  return JSON.parse(output);
}

function summarize(rounds: readonly Round[], method: Method) {
  const value = (key: keyof SnapshotCost) =>
    Math.round(median(rounds.map((round) => round[method][key])));
  const ratio = (key: keyof SnapshotCost) =>
    median(rounds.map((round) => round[method][key] / round.inline[key])).toFixed(2);
  return {
    method,
    'main-thread CPU': `${ratio('mainThreadCpuMs')} (${value('mainThreadCpuMs')} ms)`,
    elapsed: `${ratio('elapsedMs')} (${value('elapsedMs')} ms)`,
    'longest pause': `${value('longestPauseMs')} ms`,
    'RSS at rest': `${value('restingRssMiB')} MiB`,
    'peak RSS': `${value('peakRssMiB')} MiB`,
  };
}

const options = parseIntegerFlags({ objects: 1_000_000, rounds: 3 });
const childMethod = METHODS.find((method) => method === process.env['SNAPSHOT_METHOD']);
if (childMethod === undefined) {
  await runCheck('snapshots under load', async () => {
    warmCompileCache();
    const rounds = Array.from({ length: options.rounds }, () => ({
      inline: measureInChild('inline'),
      worker: measureInChild('worker'),
      typed: measureInChild('typed'),
    }));
    console.table(METHODS.map((method) => summarize(rounds, method)));
    return `${options.objects} objects on Node ${process.version}`;
  });
} else {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'quorate-snapshots-'));
  console.log(JSON.stringify(await measureSnapshot(childMethod, options.objects, directory.path)));
}
