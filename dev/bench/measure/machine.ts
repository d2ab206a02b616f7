import { execFileSync } from 'node:child_process';
import { mkdtempDisposable, open } from 'node:fs/promises';
import { cpus, release, tmpdir, totalmem } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { median } from '../statistics.ts';

const SYNCS = 200;
const BLOCK_BYTES = 4096;

/** The benchmark host. */
export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGiB: number;
  readonly system: string;
  readonly node: string;
  readonly go: string;
  /** Median time to write and sync 4 KiB at the end of a file, in milliseconds. */
  readonly fsyncMs: number;
}

/**
 * Returns the median time to write and sync one block, in milliseconds. An overwrite is the cheapest
 * durable write, because an append also commits the file's new size to the journal.
 */
export async function measureFsync(
  parent: string,
  mode: 'append' | 'overwrite',
  syncs: number,
): Promise<number> {
  await using directory = await mkdtempDisposable(path.join(parent, 'quorate-fsync-'));
  await using file = await open(path.join(directory.path, 'file'), 'w');
  const times: number[] = [];
  const block = new Uint8Array(BLOCK_BYTES);
  for (let i = 0; i < syncs; i += 1) {
    const startMs = performance.now();
    await file.write(block, 0, BLOCK_BYTES, mode === 'append' ? i * BLOCK_BYTES : 0);
    await file.datasync();
    times.push(performance.now() - startMs);
  }
  return median(times);
}

/** Describes the host. fsync is measured in the temporary directory that the benchmarks use. */
export async function describeMachine(): Promise<Machine> {
  const [first] = cpus();
  return {
    cpu: first?.model.trim() ?? 'unknown',
    cores: cpus().length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    system: `${process.platform} ${release()}`,
    node: process.version,
    go: execFileSync('go', ['env', 'GOVERSION'], { encoding: 'utf8' }).trim(),
    fsyncMs: await measureFsync(tmpdir(), 'append', SYNCS),
  };
}
