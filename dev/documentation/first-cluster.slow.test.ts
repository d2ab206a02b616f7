import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { INTERRUPT_WHEN_LISTENING } from '../processes/cluster/interrupt.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { codeBlocks } from './code-blocks.ts';
import { extractExamples, transpileExample } from './programs.ts';
import { quorate } from './runbook-operator.ts';
import { consoleLines, remapPortsAndPaths } from './terminals.ts';

const PAGE = 'docs/getting-started/raft-api.md';
const SERVER_ID = /\b[abc]-[0-9a-f]{8}\b/;

/** A terminal running one of the tutorial's servers. */
interface Terminal {
  readonly child: ChildProcess;
  /** Resolves when the server prints that it has joined. */
  readonly joined: Promise<void>;
  /** Returns the next line of output. */
  next(): Promise<string>;
}

let directory = '';
/** The page, with free ports. */
let page = '';
const terminals = new Map<string, Terminal>();
/** Maps each server ID on the page to the random ID that a server printed in its place. */
const actualIDs = new Map<string, string>();

beforeEach(async () => {
  directory = userDirectory();
  [page = ''] = await remapPortsAndPaths([readText(PAGE)], directory);
  const [server] = extractExamples(codeBlocks(PAGE, page));
  if (server === undefined) throw new Error('expected a program');
  await writeFile(join(directory, 'server.mjs'), transpileExample(server));
});

afterEach(async () => {
  for (const name of terminals.keys()) await stop(name, 'SIGKILL');
  await rm(directory, { recursive: true });
});

/** Starts a server, and returns its first line of output. */
function start(name: string, args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, args, { cwd: directory });
  child.stderr.resume();
  const output = createInterface({ input: child.stdout });
  const joined = new Promise<void>((resolve) => {
    output.on('line', (line) => line.endsWith('has joined') && resolve());
  });
  const lines = output[Symbol.asyncIterator]();
  const next = async () => (await lines.next()).value ?? `${name} exited`;
  terminals.set(name, { child, joined, next });
  return next();
}

/** Returns the exit code, or the name of the signal that killed the server. */
async function stop(name: string, signal: NodeJS.Signals): Promise<number | string | null> {
  const { child } = terminals.get(name) ?? {};
  terminals.delete(name);
  if (child === undefined) return null;
  if (child.kill(signal)) await once(child, 'close');
  return child.exitCode ?? child.signalCode;
}

/** Enters a line, and repeats it while a busy machine keeps it from having any effect. */
async function type(name: string, text: string): Promise<string> {
  const terminal = terminals.get(name);
  if (terminal === undefined) throw new Error(`no server is running in terminal ${name}`);
  terminal.child.stdin?.write(`${text}\n`);
  let reply = await terminal.next();
  while (/^\S+ (is the leader|is no longer|has joined)/.test(reply)) reply = await terminal.next();
  return /was not applied|was not confirmed/.test(reply) ? await type(name, text) : reply;
}

/** Starts a server (`a$ ...`) or enters a request (`a> ...`), and returns its output. */
function enter(line: string): Promise<string> {
  const [, name = '', prompt, text = ''] = /^(\w)([$>]) (.*)$/.exec(line) ?? [];
  if (prompt === '>') return type(name, text);
  return start(name, text.replace(/^node (\w+)\.mts/, '$1.mjs').split(' '));
}

const allJoined = () => Promise.all([...terminals.values()].map(({ joined }) => joined));

const withActualID = (line: string) => line.replace(SERVER_ID, (id) => actualIDs.get(id) ?? id);

/** Follows a transcript in which each input line is followed by one line of output. */
async function follow(transcript: readonly string[]): Promise<void> {
  expect(transcript).not.toEqual([]);
  for (let i = 0; i < transcript.length; i += 2) {
    const [input = '', expected = ''] = transcript.slice(i);
    const output = await enter(withActualID(input));
    const shownID = SERVER_ID.exec(expected)?.[0];
    const actualID = SERVER_ID.exec(output)?.[0];
    if (shownID !== undefined && actualID !== undefined && !actualIDs.has(shownID)) {
      expect([...actualIDs.values()], 'a new ID').not.toContain(actualID);
      actualIDs.set(shownID, actualID);
    }
    expect(output, input).toBe(withActualID(expected));
  }
}

it('runs the Raft API tutorial, including a leader failover and a lost disk', async () => {
  const sections = page.split(/^## (?:Write and read|Stop the leader|Replace a node that.*)$/m);
  const [setup = [], writes = [], failover = [], lostDisk = []] = sections.map(consoleLines);
  await follow(setup);
  await allJoined();
  await follow(writes);

  expect(await stop('a', 'SIGINT')).toBe(0);
  await follow(failover);
  await allJoined();

  expect(await stop('a', 'SIGINT')).toBe(0);
  await rm(join(directory, 'data/a'), { recursive: true });
  const removal = withActualID(/members remove .*/.exec(page)?.[0] ?? '');
  expect(await quorate(removal.split(' '))).toMatchObject({ code: 0 });
  await follow(lostDisk);
  await allJoined();
  expect(await type('a', 'init')).toContain('already belongs to a cluster');
  for (const name of ['a', 'b', 'c']) expect(await stop(name, 'SIGINT')).toBe(0);
});

it('shuts down gracefully on a SIGINT that arrives as soon as the server is listening', async () => {
  await start('a', [...INTERRUPT_WHEN_LISTENING, 'server.mjs', 'a', await freeAddress()]);
  const { child } = terminals.get('a') ?? {};
  await expect.poll(() => child?.exitCode ?? child?.signalCode).not.toBeNull();
  expect(child).toMatchObject({ exitCode: 0, signalCode: null });
});
