import { execFile } from 'node:child_process';
import { cp, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { REMEDIES } from '../../../addons/admin/stored/findings.ts';
import { randomInteger } from '../../../internal/random.ts';
import { asError, CORRUPTION_ADVICE } from '../../../raft/errors.ts';
import { numberField } from '../cluster/peer-process.ts';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import {
  type CorruptionTarget,
  flipBit,
  recordTargets,
  runVerify,
  snapshotTargets,
} from './corruption.ts';
import {
  type FaultContext,
  OUTAGE_MS,
  type ProcessFault,
  pickQuorateNode,
  replaceMember,
  restart,
  shuffled,
} from './fault-context.ts';
import { checkCorruptionReport } from './invariants.ts';
import { directorySizeBytes, SmallDisk } from './small-disk.ts';
import { FREQUENT_SNAPSHOTS } from './under-load.ts';

/** Free space on the small disk, on top of the node's existing data. */
const SPARE_DISK_BYTES = 16 * 1024 * 1024;
const LARGEST_VALUE_BYTES = 8 * 1024 * 1024;
const FILL_LIMIT_MS = 30_000;
const FILE_LIMIT_BYTES = 2 * 1024 * 1024;
const APPLY_LIMIT_MS = 2000;
const STOP_LIMIT_MS = 30_000;
const WHOLE_LOG = 1_000_000;

/** Caps a node's file sizes, to simulate a full disk where mounting is not permitted. */
async function limitFiles({ cluster }: FaultContext, id: string): Promise<void> {
  const { pid } = cluster.peer(id);
  await promisify(execFile)('prlimit', [`--fsize=${FILE_LIMIT_BYTES}`, '--pid', `${pid}`]);
}

/** Stops a node, copies its data to `to` and restarts it there. */
async function move(cluster: ProcessCluster, id: string, to: string): Promise<void> {
  const node = cluster.node(id);
  await cluster.stop(id);
  await cp(node.directory, to, { recursive: true });
  node.directory = to;
  await cluster.start(id);
}

async function setBallast(cluster: ProcessCluster, value: string): Promise<void> {
  const leader = await cluster.currentLeader();
  if (leader === undefined) throw new Error('no leader');
  const cmd = { op: 'set', key: 'ballast', value };
  await cluster.peer(leader).request('apply', { cmd, timeout: 1000 }, APPLY_LIMIT_MS);
}

/** Returns true if the log output shows that a snapshot failed for lack of disk space. */
function needsSnapshot(log: string): boolean {
  return /failed to (create|copy|finalize) snapshot.*no space left/.test(log);
}

/**
 * Writes ever larger values until the node with the full disk stops, then checks the reason it
 * logged. Small values would fit in space freed by compaction. A node that needs a snapshot keeps
 * running instead, and logs that it has no space for it.
 */
async function growUntilStopped({ cluster }: FaultContext, id: string): Promise<void> {
  let sizeBytes = 64 * 1024;
  const seen: string[] = [];
  const hasStopped = async () => {
    const written = await setBallast(cluster, 'x'.repeat(sizeBytes)).then(() => 'written', asError);
    const { state, term, lastIndex } = await cluster.request(id, 'state');
    seen.push(`${sizeBytes} bytes ${written}, ${state} in term ${term} at index ${lastIndex}`);
    sizeBytes = Math.min(sizeBytes * 2, LARGEST_VALUE_BYTES);
    return state === 'Shutdown' || needsSnapshot(cluster.peer(id).log);
  };
  try {
    await waitFor(`${id} to stop on its full disk`, hasStopped, FILL_LIMIT_MS);
  } catch (error) {
    const { log } = cluster.peer(id);
    throw new Error(`${asError(error).message}\n${seen.join('\n')}\nits log: ${log}`);
  }
  const { log } = cluster.peer(id);
  // Large values replicate slowly, so the leader may already have compacted the entry.
  if (needsSnapshot(log)) return;
  if (!/no space left/i.test(log)) throw new Error(`${id} did not report a full disk: ${log}`);
}

async function fullDisk(context: FaultContext): Promise<void> {
  const { cluster, clients, note } = context;
  const id = await pickQuorateNode(context);
  const originalDirectory = cluster.node(id).directory;
  const sizeBytes = (await directorySizeBytes(originalDirectory)) + SPARE_DISK_BYTES;
  const disk = await SmallDisk.mount(`${originalDirectory}-small`, sizeBytes);
  if (disk === null) {
    note('no permission to mount a tmpfs: limiting file sizes instead');
    await limitFiles(context, id);
    await growUntilStopped(context, id);
    await restart(context, id);
    return;
  }
  try {
    await move(cluster, id, disk.path);
    await clients.waitForProgress(20);
    // Catch up first: a lagging node needs a snapshot, and failing to store one is not fatal.
    await cluster.catchUp(id, await cluster.leader());
    const bytes = await disk.fill();
    await growUntilStopped(context, id);
    await cluster.stop(id);
    await disk.drain();
    const { code, out } = await runVerify(disk.path);
    if (code !== 0) throw new Error(`verify failed after the disk filled up: ${out}`);
    await cluster.start(id);
    await clients.waitForProgress(20);
    await cluster.stop(id);
    await rm(originalDirectory, { recursive: true });
    await move(cluster, id, originalDirectory);
    note(`${id} stopped when ${bytes} bytes of ballast filled its disk, and later recovered`);
  } finally {
    await disk.unmount();
  }
  await waitFor('the ballast key to be cleared', async () => {
    await setBallast(cluster, '');
    return true;
  });
}

/** Waits for a node to stop and returns its corruption message, or `null` if it keeps running. */
async function stopReason({ cluster }: FaultContext, id: string): Promise<string | null> {
  const hasStopped = async () => (await cluster.request(id, 'state')).state === 'Shutdown';
  try {
    await waitFor(`${id} to stop`, hasStopped, STOP_LIMIT_MS);
  } catch {
    return null;
  }
  // The logger escapes quotes, and its output may arrive after the state change.
  const findMessage = async () => {
    const lines = cluster.peer(id).log.replaceAll('\\"', '"').split('\n');
    return lines.find((line) => line.includes(CORRUPTION_ADVICE));
  };
  return waitFor(`${id} to log the corruption`, findMessage, STOP_LIMIT_MS);
}

/**
 * Corrupts a stopped node's data, then checks `verify`, the node's restart and cluster progress.
 */
async function corruptAndCheck(
  context: FaultContext,
  id: string,
  target: CorruptionTarget,
): Promise<string> {
  const { cluster, clients, random, note } = context;
  await flipBit(target, random);
  const verify = await runVerify(cluster.node(id).directory);
  // The node might not read the entry until it applies it.
  const stopMessage = await cluster.start(id).then(
    () => (target.isNeeded ? stopReason(context, id) : null),
    (error) => cluster.stop(id).then(() => asError(error).message),
  );
  const start = stopMessage === null ? 'kept running' : 'stopped';
  note(`${target.name} on ${id}: verify exited with ${verify.code}, the node ${start}`);
  checkCorruptionReport({ ...target, verify, stopMessage });
  await clients.waitForProgress(20);
  return verify.out;
}

async function setTrailingLogs(cluster: ProcessCluster, trailingLogs: number): Promise<void> {
  for (const id of cluster.running())
    await cluster.request(id, 'reload', { config: { trailingLogs } });
}

/**
 * Corrupts a needed log entry, an entry covered by a snapshot, or a term or vote record, with equal
 * probability. A node never reads an entry that the leader overwrites or replaces with a snapshot,
 * so this suspends compaction and corrupts only committed entries.
 */
async function corruptRecord(context: FaultContext): Promise<void> {
  const { cluster, random } = context;
  const id = await pickQuorateNode(context);
  await setTrailingLogs(cluster, WHOLE_LOG);
  await cluster.catchUp(id, await cluster.leader());
  const commitIndex = numberField(await cluster.request(id, 'state'), 'commitIndex');
  await cluster.stop(id);
  const targets = await recordTargets(cluster.node(id).directory, commitIndex);
  const kinds = [
    targets.filter(({ lastIndex, isNeeded }) => lastIndex !== undefined && isNeeded),
    targets.filter(({ isNeeded }) => !isNeeded),
    targets.filter(({ lastIndex }) => lastIndex === undefined),
  ].filter(({ length }) => length > 0);
  const [kind = []] = shuffled(kinds, random);
  const [target] = shuffled(kind, random);
  if (target === undefined) throw new Error(`${id} has no records`);
  await corruptAndCheck(context, id, target);
  await replaceMember(context, id);
  await setTrailingLogs(cluster, FREQUENT_SNAPSHOTS.trailingLogs);
}

async function corruptSnapshot(context: FaultContext): Promise<void> {
  const { cluster, random, note } = context;
  const id = await pickQuorateNode(context);
  await cluster.stop(id);
  const { directory } = cluster.node(id);
  const [target] = shuffled(await snapshotTargets(directory), random);
  if (target === undefined) {
    note(`${id} has no snapshot yet`);
    await cluster.start(id);
    return;
  }
  const advice = await corruptAndCheck(context, id, target);
  if (!advice.includes(REMEDIES['drop-snapshot'])) {
    await replaceMember(context, id);
    return;
  }
  await cluster.stop(id);
  const moved = path.join(
    cluster.directory,
    `${id}-${target.name}-${randomInteger(random, 1, 1e9)}`,
  );
  await rename(path.dirname(target.file), moved).catch((error) => {
    // The restarted node may already have reaped the snapshot.
    if (error.code !== 'ENOENT') throw error;
  });
  const { code, out } = await runVerify(directory);
  if (code !== 0) throw new Error(`verify failed after removing the corrupt snapshot: ${out}`);
  await cluster.start(id);
}

/** Disk faults, by name. */
export const diskFaults: Readonly<Record<string, ProcessFault>> = {
  'a slow disk': async (context) => {
    const id = await pickQuorateNode(context);
    await context.cluster.request(id, 'disk', { mode: 'slow', delayMs: 400 });
    await sleep(OUTAGE_MS);
    await context.cluster.request(id, 'disk', { mode: 'good' });
  },
  'a broken disk': async (context) => {
    const id = await pickQuorateNode(context);
    await context.cluster.request(id, 'disk', { mode: 'broken' });
    await sleep(OUTAGE_MS);
    await restart(context, id);
  },
  'a full disk': fullDisk,
  'a corrupt record': corruptRecord,
  'a corrupt snapshot': corruptSnapshot,
};
