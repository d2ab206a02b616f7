/** Follows "Copying it" and "Running it" in raft-kv's README, where a port of a service starts. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { codeBlocks } from '../documentation/code-blocks.ts';
import { parseCurl } from '../documentation/curl.ts';
import { remapPortsAndPaths } from '../documentation/terminals.ts';

const run = promisify(execFile);

const PAGE = 'node_modules/quorate/examples/raft-kv/README.md';
/** Generous, because it only guards against hangs. */
const TIMEOUT_MS = 180_000;
const RETRY_INTERVAL_MS = 100;

function sectionOf(page: string, heading: string): string {
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`));
  assert.ok(section !== undefined, `${PAGE} has no heading "${heading}"`);
  return section;
}

function scriptsOf(section: string): string[] {
  const blocks = codeBlocks(PAGE, section).filter(({ language }) => language === 'sh');
  return blocks.map(({ text }) => text);
}

/** Writes out every address of a command, so that it can be replaced with a free one. */
function withAllAddresses(line: string): string[] {
  const [range, first, last] = /\[(\d+)-(\d+)\]/.exec(line) ?? [];
  if (range === undefined) return [line];
  const length = Number(last) - Number(first) + 1;
  return Array.from({ length }, (_, i) => line.replace(range, String(Number(first) + i)));
}

/** The reader's terminals. */
class Terminals {
  readonly #options: { cwd: string; env: NodeJS.ProcessEnv };
  readonly #servers: ChildProcess[] = [];
  #log = '';

  constructor(cwd: string) {
    // The README has npm 12 users allow Git. The other settings only save time.
    const settings = { allow_git: 'root', prefer_offline: 'true', audit: 'false' };
    const npm = Object.entries(settings).map(([name, value]) => [`npm_config_${name}`, value]);
    this.#options = { cwd, env: { ...process.env, ...Object.fromEntries(npm) } };
  }

  define(name: string, value: string): void {
    this.#options.env[name] = value;
  }

  async run(script: string): Promise<string> {
    return (await run('sh', ['-ec', script], { ...this.#options, timeout: TIMEOUT_MS })).stdout;
  }

  /** Starts a server, and waits until it listens. */
  async start(line: string): Promise<void> {
    const server = spawn('sh', ['-c', `exec ${line} 2>&1`], this.#options);
    this.#servers.push(server);
    let output = '';
    server.stdout.on('data', (chunk) => {
      output += chunk;
      this.#log += chunk;
    });
    await this.until(`"${line}" to listen`, async () => output.includes('listening'));
  }

  async until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const endMs = performance.now() + TIMEOUT_MS;
    while (!(await isDone())) {
      const mayHappen =
        performance.now() < endMs && this.#running().length === this.#servers.length;
      assert.ok(mayHappen, `gave up waiting for ${what}:\n${this.#log}`);
      await sleep(RETRY_INTERVAL_MS);
    }
  }

  async close(): Promise<void> {
    const running = this.#running();
    for (const server of running) server.kill('SIGKILL');
    await Promise.all(running.map((server) => once(server, 'exit')));
  }

  #running(): ChildProcess[] {
    return this.#servers.filter(({ exitCode, signalCode }) => (exitCode ?? signalCode) === null);
  }
}

/** Repeats a request until it succeeds, because a busy machine can cause an election. */
async function curl(terminals: Terminals, line: string): Promise<string> {
  const { url, ...request } = parseCurl(line);
  let text = '';
  await terminals.until(`"${line}" to succeed`, async () => {
    const response = await fetch(url, request);
    text = await response.text();
    return response.ok;
  });
  return text;
}

/** Runs one line of "Running it", and returns its output. */
async function enter(terminals: Terminals, line: string): Promise<string> {
  if (line.startsWith('curl ')) return await curl(terminals, line);
  const [, name, value = ''] = /^(\w+)=(\S+)$/.exec(line) ?? [];
  if (name !== undefined) terminals.define(name, value);
  else if (line.startsWith('node $SERVER --')) await terminals.start(line);
  // A busy machine can also make `status` exit with 1, for AT RISK.
  else return await terminals.run(line.includes(' status ') ? `${line} || [ $? = 1 ]` : line);
  return '';
}

/**
 * Copies raft-kv into a project that has quorate installed, and runs three servers, with the
 * commands of the installed page. They need a POSIX shell.
 */
export async function checkPortingPath(project: string): Promise<void> {
  const page = await readFile(join(project, PAGE), 'utf8');
  const [copy] = scriptsOf(sectionOf(page, 'Copying it'));
  assert.ok(copy, `${PAGE} lacks a step in "Copying it"`);
  const lines = scriptsOf(sectionOf(page, 'Running it'))
    .flatMap((script) => script.trim().split('\n'))
    .flatMap(withAllAddresses);

  const terminals = new Terminals(project);
  try {
    await terminals.run(copy);
    const outputs: string[] = [];
    for (const line of await remapPortsAndPaths(lines, project)) {
      outputs.push(await enter(terminals, line));
    }
    const [value, status = ''] = outputs.slice(-2);
    assert.equal(value, 'hello');
    for (const name of ['node1', 'node2', 'node3']) assert.ok(status.includes(name), status);
  } finally {
    await terminals.close();
  }
}
