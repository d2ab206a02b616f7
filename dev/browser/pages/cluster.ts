import { type BrowserMember, type Ports, startMember } from './member.ts';
import type { WorkerRequest } from './member-worker.ts';

const WORKERS = ['worker-1', 'worker-2', 'worker-3'];

let page: BrowserMember;
const workers = new Map<string, Worker>();

/** Sends a request to a Web Worker. Only one request may be in flight. */
function callWorker(worker: Worker, request: WorkerRequest): Promise<unknown> {
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = ({ message }) => reject(new Error(message));
    const ports = request.kind === 'start' ? [...request.ports.values()] : [];
    worker.postMessage(request, ports);
  });
}

/** Creates a channel between every pair of members. */
function connectAll(names: readonly string[]): ReadonlyMap<string, Ports> {
  const ports = new Map(names.map((name) => [name, new Map<string, MessagePort>()]));
  for (const [i, one] of names.entries()) {
    for (const other of names.slice(i + 1)) {
      const { port1, port2 } = new MessageChannel();
      ports.get(one)?.set(other, port1);
      ports.get(other)?.set(one, port2);
    }
  }
  return ports;
}

/** Bootstraps a cluster of the main thread and three Web Workers. */
export async function bootstrap(): Promise<void> {
  const ports = connectAll(['page', ...WORKERS]);
  const started = WORKERS.map(async (id) => {
    const worker = new Worker(new URL('./member-worker.js', import.meta.url), { type: 'module' });
    workers.set(id, worker);
    await callWorker(worker, { kind: 'start', id, ports: ports.get(id) ?? new Map() });
  });
  page = await startMember('page', ports.get('page') ?? new Map());
  await Promise.all(started);
  await page.init();
}

/** Writes through every member: the main thread, then each Web Worker. */
export async function write(key: string): Promise<void> {
  await page.write(`${key}/page`, 0);
  for (const [id, worker] of workers) {
    await callWorker(worker, { kind: 'write', key: `${key}/${id}`, value: 1 });
  }
}

/** Terminates the leader's Web Worker while a write is in flight. Returns its ID. */
export async function killLeader(): Promise<string> {
  while ((await page.leader()) === 'page' || (await page.leader()) === '') {
    await page.stepDown().catch(() => {});
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const leader = await page.leader();
  const writing = page.write('during', 2);
  workers.get(leader)?.terminate();
  workers.delete(leader);
  await writing;
  return leader;
}

/** Returns each member's map entries. */
export async function read(): Promise<unknown[]> {
  const others = [...workers.values()].map((worker) => callWorker(worker, { kind: 'read' }));
  return Promise.all([page.read(), ...others]);
}
