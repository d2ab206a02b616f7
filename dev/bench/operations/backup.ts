import { execFile } from 'node:child_process';
import process from 'node:process';
import { promisify } from 'node:util';
import { serveAdmin } from '../../../addons/admin/index.ts';
import { numberField } from '../../processes/cluster/peer-process.ts';
import { startWithSnapshot } from './raft.ts';
import { newRecord } from './records.ts';
import { Counter, MIB } from './servers.ts';
import { type Task, timed } from './task.ts';

const RECORDS_PER_MIB = 10_000;
const QUORATE = '"$NODE" dist/bundle/addons/cli/main.js';
const CLI = {
  backup: `${QUORATE} backup "$ADDRESS" "$FILE"`,
  restore: `${QUORATE} restore "$FILE" "$ADDRESS" --yes --skip-save`,
};
const TAR = {
  backup: 'tar c -C "$DATA" snapshots | gzip -1 > "$FILE"; sync "$FILE"',
  restore: 'tar xzf "$FILE" -C "$SCRATCH"; sync "$SCRATCH"/snapshots/*/*',
};

/** The rest of the server's heap, which every full collection has to mark. */
const heap = new Map<string, object>();

/** Starts a server with a snapshot of JSON, and returns functions that run scripts beside it. */
async function prepare(task: Task) {
  const records = Array.from({ length: RECORDS_PER_MIB }, (_, id) => newRecord(id));
  const fsm = new Counter(task.count, Buffer.alloc(MIB, JSON.stringify(records)));
  const heapSize = task.usesTar ? 0 : task.count * RECORDS_PER_MIB;
  for (let id = 0; id < heapSize; id += 1) {
    heap.set(`key${id}`, { id, name: `name${id}`, tags: [id] });
  }
  const { raft, address, data } = await startWithSnapshot(task, fsm);
  // An idle server's CPU time must not count against tar.
  if (task.usesTar) await raft.shutdown();
  else serveAdmin(raft);
  const paths = { DATA: data, SCRATCH: task.scratch, FILE: `${task.scratch}/backup.tar.gz` };
  const env = { ...process.env, ...paths, NODE: process.execPath, ADDRESS: address, LC_ALL: 'C' };
  const shell = async (script: string) =>
    (await promisify(execFile)('bash', ['-eo', 'pipefail', '-c', script], { env })).stdout;
  /** Adds the CPU time of the script's processes to the server's. */
  async function timeScript(script: string): Promise<object> {
    // Finish the collection that building the heap has started.
    globalThis.gc?.();
    let scriptMs = 0;
    const cost = await timed(async () => {
      const times = await shell(`{ ${script}; } > /dev/null; times`);
      for (const [, minutes, seconds] of times.matchAll(/(\d+)m([\d.]+)s/g)) {
        scriptMs += 60_000 * Number(minutes) + 1000 * Number(seconds);
      }
    });
    // Starting a shell costs a Node.js process several milliseconds, which tar does not cause.
    const serverMs = task.usesTar ? 0 : numberField({ ...cost }, 'cpuMs');
    return { ...cost, cpuMs: serverMs + scriptMs };
  }
  return { fsm, shell, timeScript, scripts: task.usesTar ? TAR : CLI };
}

export async function backUpWithCLI(task: Task): Promise<object> {
  const { shell, timeScript, scripts } = await prepare(task);
  const cost = await timeScript(scripts.backup);
  const sum = await shell(`tar xzOf "$FILE" --wildcards '*state.bin' | cksum`);
  return { ...cost, work: `checksum and size ${sum.trim()}` };
}

export async function restoreWithCLI(task: Task): Promise<object> {
  const { fsm, shell, timeScript, scripts } = await prepare(task);
  await shell(scripts.backup);
  const cost = await timeScript(scripts.restore);
  const bytes = task.usesTar ? await shell('wc -c < "$SCRATCH"/snapshots/*/state.bin') : fsm.bytes;
  return { ...cost, work: `${Number(bytes)} bytes` };
}
