import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Program } from '../../processes/cluster/program.ts';
import { ROOT } from '../../root.ts';
import type { Place } from './network.ts';

const PROBE_MS = 100;
/** In place of `preStop`: the requests under way end meanwhile. */
const PRE_STOP_MS = 200;

/** A pod of examples/kubernetes as a process. Its volumes are folders of `directory`. */
export class Pod {
  readonly name: string;
  isReady = false;
  /** The service, once it is started. */
  program: Program | undefined;
  readonly #place: Place;
  readonly #directory: string;
  #isEnding = false;

  constructor(name: string, place: Place, directory: string) {
    this.name = name;
    this.#place = place;
    this.#directory = directory;
  }

  get ip(): string {
    return this.#place.ip;
  }

  /** Whether the service has ended though nobody has asked it to. */
  get hasCrashed(): boolean {
    return !this.#isEnding && this.program?.hasEnded === true;
  }

  start(env: Readonly<Record<string, string>>): void {
    const script = join(this.#directory, `${this.name}.mjs`);
    const program = readFileSync(join(ROOT, 'examples/kubernetes/server.mjs'), 'utf8');
    writeFileSync(script, this.#adapt(program));
    const command = [...this.#place.enter, process.execPath, script];
    this.program = new Program(command, { PATH: process.env['PATH'], HOSTNAME: this.name, ...env });
    void this.#probe();
  }

  /** Runs a command in the pod, and gives what it has printed. */
  async exec(line: string): Promise<Buffer> {
    const cli = `${process.execPath} ${join(ROOT, 'dist/bundle/operator/command/main.js')}`;
    const words = this.#adapt(line).replace('npx --no-install quorate', cli).split(' ');
    const [command = '', ...args] = [...this.#place.enter, ...words];
    const env = { PATH: process.env['PATH'] };
    return (await promisify(execFile)(command, args, { env, encoding: 'buffer' })).stdout;
  }

  /** Copies a file into the pod's /tmp. */
  copy(from: string, to: string): void {
    mkdirSync(join(this.#directory, 'tmp'), { recursive: true });
    copyFileSync(from, join(this.#directory, 'tmp', basename(to)));
  }

  /** @throws Error if the service does not end with code 0 after SIGTERM */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#isEnding = true;
    this.isReady = false;
    if (signal === 'SIGTERM') await sleep(PRE_STOP_MS);
    const code = await this.program?.kill(signal);
    this.#place.remove();
    if (signal === 'SIGTERM' && code)
      throw new Error(`${this.name} ended with ${code}:\n${this.program?.log}`);
  }

  #adapt(text: string): string {
    const disk = `data-${this.name === 'tools' ? 'cfg-0' : this.name}`;
    const folders: Record<string, string> = { data: disk, tls: 'cfg-tls', tmp: 'tmp' };
    const moved = (_: string, name: string) => `${join(this.#directory, folders[name] ?? '')}/`;
    return this.#place.adapt(text).replace(/\/(data|tls|tmp)\//g, moved);
  }

  async #probe(): Promise<void> {
    while (!this.#isEnding) {
      const signal = AbortSignal.timeout(5000);
      const answer = await fetch(`http://${this.ip}:8000/ready`, { signal }).catch(() => null);
      this.isReady = answer?.ok === true && !this.#isEnding;
      await sleep(this.isReady ? 10 * PROBE_MS : PROBE_MS);
    }
  }
}
