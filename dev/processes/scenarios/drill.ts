import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../operator/command/run.ts';
import type { Terminal } from '../../../operator/command/terminal/terminal.ts';
import { example, HTTPService } from '../cluster/http-service.ts';
import { waitFor } from '../cluster/wait.ts';
import type { Settings } from '../peer/replica-settings.ts';

export const NAMES = ['a', 'b', 'c'];
const SERVER = example('dev/processes/peer/replica.js');

/** Three replicas in processes of their own, a client, and an operator with the command. */
export class Drill implements AsyncDisposable {
  readonly service: HTTPService;
  /** Added to each command that connects. */
  flags: readonly string[] = [];
  readonly #acknowledged: string[] = [];

  private constructor(service: HTTPService) {
    this.service = service;
  }

  /** Starts the servers after `prepare`, and writes a few keys. */
  static async start(prepare: (drill: Drill) => Promise<unknown> = async () => {}): Promise<Drill> {
    const drill = new Drill(await HTTPService.start(SERVER, []));
    await prepare(drill);
    for (const name of NAMES) await drill.service.add(name, SERVER);
    await drill.write(3);
    return drill;
  }

  address(name: string): string {
    return `127.0.0.1:${this.service.port + NAMES.indexOf(name)}`;
  }

  data(name: string): string {
    return join(this.service.directory, name);
  }

  /** Takes effect at the next start of the server. */
  configure(name: string, settings: Settings): Promise<void> {
    return writeFile(`${this.data(name)}.json`, JSON.stringify(settings));
  }

  /** Stops a server in order, and starts it with other settings. */
  async restart(name: string, settings: Settings): Promise<void> {
    await this.service.end(name, 'SIGTERM');
    await this.configure(name, settings);
    this.service.start(name);
  }

  /** Kills a server, and deletes its data. */
  async loseDisk(name: string): Promise<void> {
    await this.service.end(name, 'SIGKILL');
    await rm(this.data(name), { recursive: true });
  }

  /** Writes one key through server a, until that is acknowledged. */
  async put(key: string, paddingBytes = 0): Promise<void> {
    const body = `${key}\n${'x'.repeat(paddingBytes)}`;
    await this.service.ask('a', '/', { method: 'POST', body });
    this.#acknowledged.push(key);
  }

  /** Writes new keys at once. */
  async write(count: number, paddingBytes = 0): Promise<void> {
    const first = this.#acknowledged.length;
    const keys = Array.from({ length: count }, (_, at) => `key ${first + at}`);
    await Promise.all(keys.map((key) => this.put(key, paddingBytes)));
  }

  /** Runs the command; returns its exit code and all that it has printed. */
  async quorate(...args: readonly string[]): Promise<{ code: number; text: string }> {
    const lines: string[] = [];
    const print = (line: string): void => void lines.push(line);
    const [confirm, ask] = [async () => null, async () => null];
    const terminal: Terminal = { print, note: print, style: (_, text) => text, confirm, ask };
    const code = await run([...args, ...this.flags], terminal);
    return { code, text: lines.join('\n') };
  }

  /** Waits until `status` says this. Returns all that it says then, without line breaks. */
  untilStatus(expected: RegExp, target = this.address('a')): Promise<string> {
    return waitFor(`status to say ${expected}`, async () => {
      const { text } = await this.quorate('status', target);
      const flat = text.replaceAll(/\s+/g, ' ');
      if (!expected.test(flat)) throw new Error(`it says:\n${text}`);
      return flat;
    });
  }

  /** Waits for a healthy cluster that takes writes; returns the acknowledged keys that one lacks. */
  async lostKeys(): Promise<string[]> {
    await this.write(1);
    await this.untilStatus(/^HEALTHY (?!.*do:)/);
    const lost: string[] = [];
    for (const name of NAMES) {
      const keys = new Set((await this.service.ask(name, '/')).split('\n'));
      lost.push(...this.#acknowledged.filter((key) => !keys.has(key)));
    }
    return lost;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.service[Symbol.asyncDispose]();
  }
}
