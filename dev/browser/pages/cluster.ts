import { type PageReplica, type Ports, startMember } from './member.ts';
import type { Question } from './member-worker.ts';

const WORKERS = ['worker-1', 'worker-2', 'worker-3'];

let page: PageReplica;
const workers = new Map<string, Worker>();

/** Asks a worker; one question at a time. */
function ask(worker: Worker, question: Question): Promise<unknown> {
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = ({ message }) => reject(new Error(message));
    const ports = question.kind === 'start' ? [...question.ports.values()] : [];
    worker.postMessage(question, ports);
  });
}

/** A channel between any two members. */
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

/** This page and three workers found a cluster. */
export async function found(): Promise<void> {
  const ports = connectAll(['page', ...WORKERS]);
  const started = WORKERS.map(async (id) => {
    const worker = new Worker(new URL('./member-worker.js', import.meta.url), { type: 'module' });
    workers.set(id, worker);
    await ask(worker, { kind: 'start', id, ports: ports.get(id) ?? new Map() });
  });
  page = await startMember('page', ports.get('page') ?? new Map());
  await Promise.all(started);
}

/** Any member takes writes: here the page, and then each worker. */
export async function write(key: string): Promise<void> {
  await page.write(`${key}/page`, 0);
  for (const [id, worker] of workers) {
    await ask(worker, { kind: 'write', key: `${key}/${id}`, value: 1 });
  }
}

/** Ends the worker that leads, in the middle of a write of the page. Returns its name. */
export async function endLeader(): Promise<string> {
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

/** What each member has. */
export async function read(): Promise<unknown[]> {
  const others = [...workers.values()].map((worker) => ask(worker, { kind: 'read' }));
  return Promise.all([page.read(), ...others]);
}
