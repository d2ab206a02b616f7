/** The servers of an example or a page as a {@link ProcessCluster}. Tests ask them over HTTP. */
import process from 'node:process';
import { findPorts, NAMES } from '../../../examples/kv/servers.ts';
import { ProcessCluster } from './process-cluster.ts';
import { waitFor } from './wait.ts';

/** HTTP is 1000 above: `fetch` refuses some ports, but none from 4200 to 5059. */
const FIRST_PORT = 3200;
const WORKERS = 5;
const PORTS_OF_WORKER = 160;

/** What the command line of one server is made from. */
export interface ServerPlacement {
  readonly name: string;
  /** The first of their ports; those for HTTP begin 1000 above. */
  readonly port: number;
  /** For their programs and data; the package can be imported there. */
  readonly directory: string;
}

/** Gives a script and its arguments. */
export type CommandOf = (place: ServerPlacement) => readonly string[] | Promise<readonly string[]>;

/** A program of this repository, such as `examples/kv/server.js`. */
export function example(script: string, ...more: readonly string[]): CommandOf {
  return ({ name, port, directory }) => [`dist/${script}`, name, String(port), directory, ...more];
}

/** Starts the servers a, b and c. */
export async function startService(commandOf: CommandOf): Promise<ProcessCluster> {
  // Tests run side by side, so each worker looks for free ports in a range of its own.
  const { VITEST_POOL_ID: worker = '0' } = process.env;
  const start = 10 * Math.floor(Math.random() * 10);
  const port = await findPorts(FIRST_PORT + (Number(worker) % WORKERS) * PORTS_OF_WORKER + start);
  const cluster = await ProcessCluster.make([]);
  for (const [at, name] of NAMES.entries()) {
    const script = await commandOf({ name, port, directory: cluster.directory });
    await cluster.add({ id: name, kind: 'ts', script }, `127.0.0.1:${port + at}`);
    await cluster.start(name);
  }
  return cluster;
}

/** Where a server answers HTTP. */
export function urlOf(cluster: ProcessCluster, name: string): string {
  return `http://${cluster.node(name).address.replace(/\d+$/, (port) => `${Number(port) + 1000}`)}`;
}

/** Sends a request to a server until it succeeds: the server may be starting. */
export function askHTTP(cluster: ProcessCluster, name: string, path: string, init?: RequestInit) {
  const ask = async () => {
    const response = await fetch(urlOf(cluster, name) + path, init);
    return response.ok && response.text();
  };
  return waitFor(`${name} to answer ${path}`, ask).catch((cause) => {
    throw new Error(`${name} did not answer; its log:\n${cluster.peer(name).log}`, { cause });
  });
}

/** The lines that the servers have printed so far, also those that have ended. */
export function printedLines({ processes }: ProcessCluster): string[] {
  return processes.flatMap(({ output }) => output.split('\n').slice(0, -1));
}
