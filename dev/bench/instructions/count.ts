import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { Program } from '../../processes/cluster/program.ts';
import { type CountedLoad, LOADS } from './loads.ts';

const RECORD = new URL('../../../../dev/bench/instructions/recorded.json', import.meta.url);
const MAX_GROWTH = 1.05;
/** Nothing depends on other threads or on the time, and functions are optimized early. */
const V8_FLAGS = [
  '--predictable',
  '--single-threaded',
  '--no-maglev',
  '--invocation-count-for-turbofan=200',
  // No garbage collection is due: one more or less would change a count by a quarter.
  '--min-semi-space-size=1024',
  '--max-semi-space-size=1024',
  '--no-incremental-marking',
  '--expose-gc',
];

interface Recorded {
  /** Another build of Node needs other instructions for the same code. */
  readonly platform: string;
  /** Instructions of a write, by the name of the load. */
  readonly counts: Record<string, number>;
}

/** The instructions of one write in all three servers, without those of the kernel. */
async function countInstructions({ name, writes }: CountedLoad): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-instructions-'));
  try {
    const file = join(directory, 'callgrind.out');
    const callgrind = ['--tool=callgrind', '--instr-atstart=no', `--callgrind-out-file=${file}`];
    const node = [process.execPath, ...V8_FLAGS, 'dist/dev/bench/instructions/writes.js'];
    const program = new Program(['valgrind', '-q', ...callgrind, ...node, name, directory]);
    if ((await program.ended) !== 0) throw new Error(`${name} has failed:\n${program.log}`);
    const total = Number(/^totals: (\d+)$/m.exec(await readFile(file, 'utf8'))?.[1]);
    if (!(total > 0)) throw new Error(`expected a count of Callgrind for ${name}, got ${total}`);
    return Math.round(total / writes);
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** Fails if a write needs a twentieth more instructions than were recorded, or records them. */
export async function run(args: string[]): Promise<void> {
  const isRecording = args.includes('--record');
  const platform = `${process.version} ${process.platform} ${process.arch}`;
  const recorded: Recorded = JSON.parse(await readFile(RECORD, 'utf8'));
  if (!isRecording && recorded.platform !== platform) {
    const advice = 'use that, or run the earlier commit with --record first';
    throw new Error(`expected Node ${recorded.platform}, got ${platform}: ${advice}`);
  }
  const counts: Recorded['counts'] = {};
  for (const load of LOADS) {
    const count = await countInstructions(load);
    const growth = count / (recorded.counts[load.name] ?? 0);
    const hasFailed = !isRecording && growth > MAX_GROWTH;
    const figures = `${count.toLocaleString('en')} instructions, ${growth.toFixed(3)} of the record`;
    console.log(`${hasFailed ? 'FAILED' : 'ok'}: ${load.name}: ${figures}`);
    if (hasFailed) process.exitCode = 1;
    counts[load.name] = count;
  }
  if (isRecording) await writeFile(RECORD, `${JSON.stringify({ platform, counts }, null, 2)}\n`);
}
