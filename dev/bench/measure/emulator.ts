import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type NodeSpec, ProcessCluster } from '../../processes/cluster/process-cluster.ts';
import { ROOT } from '../../root.ts';

const MODULE = join(ROOT, 'dev/bench/emulator');
const PROGRAM = join(MODULE, 'bin/emulator');

/** One server's slow link and slow disk. */
interface EmulatedHost {
  /** Where the other servers dial this one. */
  readonly address: string;
  readonly directory: string;
  /** Sets the time of a cache flush, and the write bandwidth, which is unlimited by default. */
  setDiskSpeed(flushMs: number, bytesPerSecond?: number): void;
}

/** The network and disks of one cluster. */
interface Emulator {
  /** Returns the host of the server that listens on `address`. */
  hostOf(address: string): EmulatedHost;
  /** Unmounts the disks, discarding their contents. */
  close(): Promise<void>;
}

/**
 * Builds the emulator from its Go source. Node.js timers are too coarse for the delays, and Go's
 * FUSE library needs no C headers. The disk delay sits below a real file system, so every store
 * pays for each flush that it causes.
 */
export function buildEmulator(): void {
  execFileSync('go', ['build', '-trimpath', '-o', PROGRAM, '.'], { cwd: MODULE, stdio: 'inherit' });
}

/** Mounts and unmounts one disk. Returns the reason if that fails, and `null` otherwise. */
export function probeEmulator(): string | null {
  const { status, stderr } = spawnSync(PROGRAM, ['0ms', '127.0.0.1:0'], { encoding: 'utf8' });
  return status === 0 ? null : stderr.trim();
}

/** Starts a host for each address. A disk has no delay until its `setDiskSpeed` is called. */
async function startEmulator(roundTripMs: number, addresses: readonly string[]): Promise<Emulator> {
  // Never kill this process: it unmounts its disks when its input ends.
  const child = spawn(PROGRAM, [`${roundTripMs}ms`, ...addresses], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(child, 'close');
  // If the emulator dies, the round fails because the servers lose their disks.
  child.stdin.on('error', () => {});
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
  if (typeof line !== 'string') throw new Error('the emulator exited during startup');
  const hosts: Omit<EmulatedHost, 'setDiskSpeed'>[] = JSON.parse(line);
  return {
    hostOf(address) {
      const position = addresses.indexOf(address);
      const host = hosts[position];
      if (host === undefined) throw new Error(`no host is emulated for ${address}`);
      return {
        ...host,
        setDiskSpeed: (flushMs, bytesPerSecond = 0) =>
          child.stdin.write(`${position} ${flushMs}ms ${bytesPerSecond}\n`),
      };
    },
    async close() {
      child.stdin.end();
      await exited;
    },
  };
}

/** Raft nodes that each run on an emulated host. */
export interface EmulatedCluster {
  readonly cluster: ProcessCluster;
  hostOf(id: string): EmulatedHost;
  /** Stops the nodes and discards their disks. */
  close(): Promise<void>;
}

/** Starts and bootstraps nodes on an emulated network, each with its own emulated disk. */
export async function startEmulatedCluster(
  specs: readonly NodeSpec[],
  roundTripMs: number,
): Promise<EmulatedCluster> {
  const cluster = await ProcessCluster.make(specs);
  const nodes = [...cluster.nodes.values()];
  const targets = nodes.map(({ address }) => address);
  const emulator = await startEmulator(roundTripMs, targets).catch(async (error) => {
    await cluster.close();
    throw error;
  });
  const close = () => cluster.close().finally(() => emulator.close());
  const addresses = Object.fromEntries(
    nodes.map(({ spec, address }) => [spec.id, emulator.hostOf(address).address]),
  );
  for (const node of nodes) {
    node.spec = { ...node.spec, transport: { ...node.spec.transport, addresses } };
    node.directory = join(emulator.hostOf(node.address).directory, 'data');
  }
  await cluster.startAll().catch(async (error) => {
    await close();
    throw error;
  });
  return { cluster, hostOf: (id) => emulator.hostOf(cluster.node(id).address), close };
}
