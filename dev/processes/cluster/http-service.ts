import { rm } from 'node:fs/promises';
import process from 'node:process';
import { findPorts } from '../../../examples/kv/servers.ts';
import { type Program, startProgram } from './program.ts';
import { userDirectory } from './user-directory.ts';
import { waitFor } from './wait.ts';

/** HTTP is 1000 above: `fetch` refuses some ports, but none from 4200 to 5059. */
const FIRST_PORT = 3200;
const WORKERS = 5;
const PORTS_OF_WORKER = 160;
const SHOWN_OUTPUT_LENGTH = 4000;

/** What the command line of one server is made from. */
export interface ServerPlacement {
  readonly name: string;
  /** Counts them from 0. */
  readonly number: number;
  /** The first of their ports; those for HTTP begin 1000 above. */
  readonly port: number;
  /** For their programs and data; the package can be imported there. */
  readonly directory: string;
}

/** Gives a script and its arguments. */
export type CommandOf = (place: ServerPlacement) => readonly string[] | Promise<readonly string[]>;

/** A program of this repository, such as `examples/kv/server.js`. */
export function example(script: string, ...more: readonly string[]): CommandOf {
  return ({ name, port, directory }) => [
    `dist/${script}`,
    ...[name, String(port), directory, ...more],
  ];
}

/** Tests run side by side, so each worker looks for free ports in a range of its own. */
function freePorts(): Promise<number> {
  const { VITEST_POOL_ID: worker = '0' } = process.env;
  const start = 10 * Math.floor(Math.random() * 10);
  return findPorts(FIRST_PORT + (Number(worker) % WORKERS) * PORTS_OF_WORKER + start);
}

/** The servers of an example or a page, each in a process of its own. Tests ask them over HTTP. */
export class HTTPService implements AsyncDisposable {
  readonly names: string[] = [];
  readonly port: number;
  readonly directory = userDirectory();
  readonly #commands = new Map<string, readonly string[]>();
  readonly #running = new Map<string, Program>();
  /** With those that have ended. */
  readonly #programs: Program[] = [];

  private constructor(port: number) {
    this.port = port;
  }

  /** Starts all three. */
  static async start(commandOf: CommandOf, names = ['a', 'b', 'c']): Promise<HTTPService> {
    const service = new HTTPService(await freePorts());
    for (const name of names) await service.add(name, commandOf);
    return service;
  }

  /** Starts one more. */
  async add(name: string, commandOf: CommandOf): Promise<void> {
    const { port, directory, names } = this;
    const number = names.push(name) - 1;
    this.#commands.set(name, await commandOf({ name, number, port, directory }));
    this.start(name);
  }

  /** Starts one of them, on the data that it has. */
  start(name: string): void {
    const [script = '', ...args] = this.#commands.get(name) ?? [];
    const program = startProgram(script, args);
    this.#running.set(name, program);
    this.#programs.push(program);
  }

  /** Ends one with a signal, and gives its exit code. */
  async end(name: string, signal: NodeJS.Signals): Promise<number | null> {
    const program = this.#running.get(name);
    program?.signal(signal);
    return (await program?.ended)?.code ?? null;
  }

  /** Ends all of them in order, and gives their exit codes. */
  stop(): Promise<(number | null)[]> {
    return Promise.all(this.names.map((name) => this.end(name, 'SIGTERM')));
  }

  /** The lines that they have printed so far. */
  lines(): string[] {
    return this.#programs.flatMap((program) => program.output().split('\n').slice(0, -1));
  }

  /** Where one of them answers HTTP. */
  url(name: string): string {
    return `http://127.0.0.1:${this.port + 1000 + this.names.indexOf(name)}`;
  }

  /** Sends a request to one of them until it succeeds: it may be starting. */
  async ask(name: string, path: string, init: RequestInit = {}): Promise<string> {
    try {
      return await waitFor(`${name} to answer ${path}`, async () => {
        const response = await fetch(this.url(name) + path, init);
        return response.ok ? await response.text() : undefined;
      });
    } catch (cause) {
      const output = this.#running.get(name)?.output().slice(-SHOWN_OUTPUT_LENGTH);
      throw new Error(`${name} did not answer; the end of its output:\n${output}`, { cause });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys()].map((name) => this.end(name, 'SIGKILL')));
    await rm(this.directory, { recursive: true, force: true });
  }
}
