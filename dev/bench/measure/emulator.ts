import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { ROOT } from '../../root.ts';

const MODULE = join(ROOT, 'dev/bench/emulator');
const PROGRAM = join(MODULE, 'bin/emulator');

/** One server's slow link and slow disk. */
interface EmulatedHost {
  /** Where the other servers dial this one. */
  readonly address: string;
  readonly directory: string;
  setFlushMs(flushMs: number): void;
}

/** The network and disks of one cluster. */
export interface Emulator {
  /** Returns the host of the server that listens on `address`. */
  hostOf(address: string): EmulatedHost;
  /** Unmounts the disks, discarding their contents. */
  close(): Promise<void>;
}

/** Builds the emulator from its Go source. */
export function buildEmulator(): void {
  execFileSync('go', ['build', '-trimpath', '-o', PROGRAM, '.'], { cwd: MODULE, stdio: 'inherit' });
}

/** Mounts and unmounts one disk. Returns the reason if that fails, and `null` otherwise. */
export function probeEmulator(): string | null {
  const { status, stderr } = spawnSync(PROGRAM, ['0ms', '127.0.0.1:0'], { encoding: 'utf8' });
  return status === 0 ? null : stderr.trim();
}

/** Starts a host for each address. A disk has no delay until its `setFlushMs` is called. */
export async function startEmulator(
  roundTripMs: number,
  addresses: readonly string[],
): Promise<Emulator> {
  // Never kill this process: it unmounts its disks when its input ends.
  const child = spawn(PROGRAM, [`${roundTripMs}ms`, ...addresses], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(child, 'close');
  // If the emulator dies, the round fails because the servers lose their disks.
  child.stdin.on('error', () => {});
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
  if (typeof line !== 'string') throw new Error('the emulator exited during startup');
  const hosts: Omit<EmulatedHost, 'setFlushMs'>[] = JSON.parse(line);
  return {
    hostOf(address) {
      const position = addresses.indexOf(address);
      const host = hosts[position];
      if (host === undefined) throw new Error(`no host is emulated for ${address}`);
      return { ...host, setFlushMs: (flushMs) => child.stdin.write(`${position} ${flushMs}ms\n`) };
    },
    async close() {
      child.stdin.end();
      await exited;
    },
  };
}
