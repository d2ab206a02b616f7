import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

/** The names of the servers. */
export const NAMES = ['a', 'b', 'c'] as const;
/** One of them. */
export type Name = (typeof NAMES)[number];

const HTTP_PORTS = 1000;
const RETRY_INTERVAL_MS = 50;
/** Far more than an election takes, on a busy machine too. */
const RETRY_LIMIT_MS = 180_000;

/** Repeats a request until it succeeds. Throws its last error after three minutes. */
export async function retry<T>(request: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + RETRY_LIMIT_MS;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await sleep(RETRY_INTERVAL_MS);
    }
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen({ port, host: '127.0.0.1', exclusive: true });
  try {
    await once(server, 'listening');
  } catch {
    return false;
  }
  await once(server.close(), 'close');
  return true;
}

/** The first of the ports for three servers; looks from `first` on until all of them are free. */
export async function findPorts(first: number): Promise<number> {
  for (let port = first; ; port += 10) {
    const ports = NAMES.flatMap((_, i) => [port + i, port + i + HTTP_PORTS]);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return port;
  }
}

/** One record. */
export type Entry = readonly [key: string, value: unknown];

/** The three servers of the store, each in a process of its own. */
export class Servers {
  readonly #port: number;
  readonly #directory: string;
  readonly #processes = new Map<Name, ChildProcess>();
  #isClosed = false;

  /**
   * @param port the first of their ports
   * @param directory for their data and logs
   */
  constructor(port: number, directory: string) {
    this.#port = port;
    this.#directory = directory;
  }

  /** Where a server answers, such as `http://127.0.0.1:8001`. */
  url(name: Name): string {
    return `http://127.0.0.1:${this.#port + HTTP_PORTS + NAMES.indexOf(name)}`;
  }

  /** The Raft port of a server, such as `127.0.0.1:7001`. */
  address(name: Name): string {
    return `127.0.0.1:${this.#port + NAMES.indexOf(name)}`;
  }

  /** Starts a server, and waits until it has everything that was written before. */
  async start(name: Name): Promise<void> {
    if (this.#isClosed) return;
    const logFile = join(this.#directory, `${name}.log`);
    const log = openSync(logFile, 'a');
    const program = fileURLToPath(new URL('./server.js', import.meta.url));
    const args = [name, String(this.#port), this.#directory];
    const child = fork(program, args, { stdio: ['ignore', log, log, 'ipc'] });
    closeSync(log);
    this.#processes.set(name, child);
    const isReady = await Promise.race([
      this.leader(name).then(() => true),
      once(child, 'exit').then(() => false),
    ]);
    if (!isReady) throw new Error(`${name} does not start:\n${readFileSync(logFile, 'utf8')}`);
  }

  /** Waits until a server is ready, and gives the leader that it knows. */
  leader(asked: Name): Promise<Name> {
    return retry(async () => {
      const status = JSON.parse(await this.#ask(asked, '/status'));
      const leader = NAMES.find((name) => name === status.leader);
      if (leader === undefined) throw new Error(`${asked} knows no leader`);
      return leader;
    });
  }

  /** Writes records through a server. */
  async write(name: Name, records: readonly Entry[]): Promise<void> {
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify(Object.fromEntries(records));
    await this.#ask(name, '/kv', { method: 'POST', headers, body });
  }

  /** Reads everything that a server has. */
  async records(name: Name): Promise<Readonly<Record<string, unknown>>> {
    return JSON.parse(await retry(() => this.#ask(name, '/kv')));
  }

  /** Ends a server as `kill -9` does, and waits until it is gone. */
  async kill(name: Name): Promise<void> {
    const child = this.#processes.get(name);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  /** Kills all of them, and starts none any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(NAMES.map((name) => this.kill(name)));
  }

  /** Throws unless the request succeeds. */
  async #ask(name: Name, path: string, init: RequestInit = {}): Promise<string> {
    const response = await fetch(this.url(name) + path, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${name}: ${text}`);
    return text;
  }
}
