import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** The names of the servers. */
export const NAMES = ['node1', 'node2', 'node3'] as const;
/** A server name. */
export type Name = (typeof NAMES)[number];

const HTTP_PORT_OFFSET = 1000;
const RETRY_INTERVAL_MS = 50;
/** Far longer than an election takes, even on a busy machine. */
const RETRY_TIMEOUT_MS = 180_000;

/** Retries a request until it succeeds. Throws the last error after three minutes. */
export async function retry<T>(request: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + RETRY_TIMEOUT_MS;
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

/** Finds a base port, at or above `first`, with free Raft and HTTP ports for three servers. */
export async function findPorts(first: number): Promise<number> {
  for (let port = first; ; port += 10) {
    const ports = NAMES.flatMap((_, i) => [port + i, port + i + HTTP_PORT_OFFSET]);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return port;
  }
}

function hasExited(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

/** One record. */
export type Entry = readonly [key: string, value: unknown];

/** Manages three server processes. A subclass knows their command line and their HTTP API. */
export abstract class Servers {
  readonly port: number;
  readonly directory: string;
  readonly #processes = new Map<Name, ChildProcess>();
  #isClosed = false;

  /**
   * @param port the base port
   * @param directory the directory for data and logs
   */
  constructor(port: number, directory: string) {
    this.port = port;
    this.directory = directory;
  }

  /** Returns a server's HTTP URL, such as `http://127.0.0.1:8001`. */
  url(name: Name): string {
    return `http://127.0.0.1:${this.port + HTTP_PORT_OFFSET + NAMES.indexOf(name)}`;
  }

  /** Returns a server's Raft address, such as `127.0.0.1:7001`. */
  address(name: Name): string {
    return `127.0.0.1:${this.port + NAMES.indexOf(name)}`;
  }

  /** Starts a server and waits until it is ready. */
  abstract start(name: Name): Promise<void>;

  /** Waits until a server is ready and returns the leader it reports. */
  abstract leader(server: Name): Promise<Name>;

  /** Writes records through a server. */
  abstract write(name: Name, records: readonly Entry[]): Promise<void>;

  /** Reads all records from a server. */
  abstract records(name: Name): Promise<ReadonlyMap<string, unknown>>;

  /** Returns the ID of a server's latest process. */
  pid(name: Name): number | undefined {
    return this.#processes.get(name)?.pid;
  }

  /** Returns everything that a server has logged. */
  log(name: Name): string {
    return readFileSync(this.#logFile(name), 'utf8');
  }

  /** Sends a signal to a server, and returns its exit code. */
  kill(name: Name, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    this.#processes.get(name)?.kill(signal);
    return this.exited(name);
  }

  /** Waits for a server to exit, and returns its exit code, or null if a signal ended it. */
  async exited(name: Name): Promise<number | null> {
    const child = this.#processes.get(name);
    if (child === undefined) return null;
    if (!hasExited(child)) await once(child, 'exit');
    return child.exitCode;
  }

  /** Kills all servers and prevents further starts. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(NAMES.map((name) => this.kill(name)));
  }

  /** Starts a server's process. */
  protected fork(name: Name, program: URL, args: readonly string[]): void {
    if (this.#isClosed) throw new Error('the servers were closed');
    const log = openSync(this.#logFile(name), 'a');
    this.#processes.set(
      name,
      fork(program, args, { execArgv: [], stdio: ['ignore', log, log, 'ipc'] }),
    );
    closeSync(log);
  }

  /** Waits until a request for `path` succeeds. Throws if the server exits first. */
  protected waitFor(name: Name, path: string): Promise<void> {
    return this.waitUntil(name, () => this.request(name, path));
  }

  /** Retries `attempt` until it succeeds. Throws if the server exits first. */
  protected async waitUntil(name: Name, attempt: () => Promise<unknown>): Promise<void> {
    const child = this.#processes.get(name);
    if (child === undefined) throw new Error(`${name} was never started`);
    await retry(async () => hasExited(child) || (await attempt()));
    if (hasExited(child)) throw new Error(`${name} failed to start:\n${this.log(name)}`);
  }

  /** Throws unless the request succeeds. */
  protected async request(name: Name, path: string, init: RequestInit = {}): Promise<string> {
    const response = await fetch(this.url(name) + path, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${name}: ${text}`);
    return text;
  }

  #logFile(name: Name): string {
    return join(this.directory, `${name}.log`);
  }
}
