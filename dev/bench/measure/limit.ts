import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { numberField, PeerProcess } from '../../processes/cluster/peer-process.ts';
import type { Clients } from '../plan/rows.ts';
import { sampleLoad } from './load.ts';
import type { Runner } from './round.ts';

const PROGRAM = fileURLToPath(new URL('./limit-process.ts', import.meta.url));

/** Runs three processes that do only what quorate's contract forces. */
export async function limitRunner({ clients, bytes }: Clients): Promise<Runner> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-limit-'));
  const processes: PeerProcess[] = [];
  const start = (name: string, ...args: string[]): PeerProcess => {
    const file = join(directory, name);
    const started = new PeerProcess([process.execPath, PROGRAM, file, String(bytes), ...args]);
    processes.push(started);
    return started;
  };
  const close = async (): Promise<void> => {
    await Promise.all(processes.map((one) => one.kill()));
    await rm(directory, { recursive: true });
  };
  const leader = start('a');
  try {
    const port = String(numberField(await leader.ready(), 'port'));
    await Promise.all(['b', 'c'].map((name) => start(name, port).ready()));
  } catch (error) {
    await close();
    throw error;
  }
  const pids = processes.map(({ pid }) => pid);
  const load = (seconds: number) => leader.request('load', { clients, seconds });
  return { round: (length) => sampleLoad(pids, length, load), close };
}
