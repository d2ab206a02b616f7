import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, randomInteger, seededRandom } from '../../../internal/random.ts';
import { killChildren } from '../cluster/child-process.ts';
import { freeAddress } from '../cluster/ports.ts';
import { type Ended, type Program, startProgram } from '../cluster/program.ts';
import { waitFor } from '../cluster/wait.ts';
import { check } from '../command-line.ts';
import type { ServiceOptions } from '../peer/jobs.ts';
import { type Line, linesOf, nowMs, readJournal } from '../peer/journal.ts';
import { judge, summaryOf } from './jobs-judge.ts';

const IDS = ['a', 'b', 'c'];
const LOCKS = ['leader', 'account', 'table'];
/** In turn, so that a short run has each. A long pause is longer than any ttl. */
const FAULTS = ['short pause', 'long pause', 'SIGTERM', 'SIGKILL'] as const;
const PAUSES_MS = { 'short pause': [200, 900], 'long pause': [3500, 4500] } as const;
/**
 * Only every seventh fault does not wait for the process that has just started again. Without a
 * majority no lock goes to another holder, so such a fault tests less.
 */
const HASTY_EVERY = 7;
const MAX_CALM_MS = 1000;
const LOOK_EVERY_MS = 200;

function runsJob(own: readonly Line[]): boolean {
  return linesOf(own, 'began').length > linesOf(own, 'ended').length;
}

/** True once a process has got an answer from the cluster. */
function hasJoined(own: readonly Line[]): boolean {
  return own.some(({ kind }) => kind === 'began' || kind === 'resolved');
}

/** A replica, and the process that runs it. */
class Service {
  readonly #options: Omit<ServiceOptions, 'name' | 'seed'>;
  readonly #random: Random;
  #starts = 0;
  #program: Program;
  #ended: Ended | null = null;

  constructor(options: Omit<ServiceOptions, 'name' | 'seed'>, random: Random) {
    this.#options = options;
    this.#random = random;
    this.#program = this.#start();
  }

  get #name(): string {
    return `${this.#options.id}${this.#starts}`;
  }

  #start(): Program {
    this.#starts += 1;
    this.#ended = null;
    const seed = randomInteger(this.#random, 1, 2 ** 30);
    const options: ServiceOptions = { ...this.#options, name: this.#name, seed };
    const program = startProgram('dist/dev/processes/peer/jobs.js', [JSON.stringify(options)]);
    void program.ended.then((ended) => {
      this.#ended = ended;
    });
    return program;
  }

  /** Waits until its own lines, and those of all, pass a test. Throws if the process has ended. */
  async until(what: string, test: (own: Line[], all: Line[]) => boolean): Promise<void> {
    await waitFor(`${this.#name} ${what}`, async () => {
      const all = readJournal(this.#options.journal);
      const own = all.filter(({ process }) => process === this.#name);
      return this.#ended !== null || test(own, all) || (await sleep(LOOK_EVERY_MS, false));
    });
    check(this.#ended === null, `${this.#name} ended by itself:\n${this.#ended?.err}`);
  }

  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#program.signal(signal);
    const { code, err } = await waitFor(`${this.#name} to end`, async () => this.#ended ?? false);
    const expected = signal === 'SIGTERM' ? 0 : null;
    check(code === expected, `${this.#name} ended with ${code} after ${signal}:\n${err}`);
  }

  async suffer(fault: (typeof FAULTS)[number]): Promise<void> {
    await this.until('to run a job', runsJob);
    if (fault === 'SIGTERM' || fault === 'SIGKILL') {
      await this.end(fault);
      this.#program = this.#start();
      return;
    }
    const [lowMs, highMs] = PAUSES_MS[fault];
    this.#program.signal('SIGSTOP');
    await sleep(randomInteger(this.#random, lowMs, highMs));
    this.#program.signal('SIGCONT');
  }
}

/** True if a process has got each lock since `sinceMs`, and seen new jobs of `once` done. */
function isServed(own: readonly Line[], all: readonly Line[], sinceMs: number): boolean {
  const beganSince = (lines: readonly Line[]): string[] =>
    linesOf(lines, 'began').flatMap(({ lock, atMs }) => (atMs > sinceMs ? lock : []));
  const [held, begun] = [beganSince(own), beganSince(all)];
  const done = linesOf(own, 'resolved').filter(({ lock }) => begun.includes(lock));
  return (
    LOCKS.every((lock) => held.includes(lock)) &&
    ['again/', 'leave/'].every((kind) => done.some(({ lock }) => lock.startsWith(kind)))
  );
}

async function play(services: readonly Service[], faults: number, random: Random): Promise<void> {
  for (let done = 1; done <= faults; done += 1) {
    if (done % HASTY_EVERY !== 0) {
      for (const service of services) await service.until('to join', hasJoined);
      await sleep(randomInteger(random, 0, MAX_CALM_MS));
    }
    const victim = services[randomInteger(random, 0, services.length - 1)];
    await victim?.suffer(FAULTS[done % FAULTS.length] ?? 'SIGKILL');
  }
  const calmMs = nowMs();
  for (const service of services) {
    await service.until('to be served', (own, all) => isServed(own, all, calmMs));
  }
  await Promise.all(services.map((service) => service.end('SIGTERM')));
}

/**
 * Kills, closes and pauses three services that run jobs, and judges their journal.
 *
 * @returns how much was put to the test
 * @throws Error that says what went wrong, and where the journal is kept
 */
export async function runJobsUnderFaults(faults: number, seed: number): Promise<string> {
  const random = seededRandom(seed);
  const directory = await mkdtemp(join(tmpdir(), 'quorate-jobs-'));
  const journal = join(directory, 'journal');
  await writeFile(journal, '');
  const peers: Record<string, string> = {};
  for (const id of IDS) peers[id] = await freeAddress();
  const start = (id: string) =>
    new Service({ id, peers, journal, data: join(directory, id) }, random);
  const failures = await play(IDS.map(start), faults, random).then(
    () => [],
    (error: unknown) => [String(error)],
  );
  await killChildren();
  const lines = readJournal(journal);
  const wrong = [...failures, ...judge(lines)];
  check(wrong.length === 0, `with seed ${seed}, see ${journal}:\n${wrong.join('\n')}`);
  await rm(directory, { recursive: true });
  return summaryOf(lines);
}
