import { setTimeout as sleep } from 'node:timers/promises';
import { check } from '../command-line.ts';
import type { HTTPService } from './http-service.ts';

/** A writer that got no answer asks another replica after this time, in milliseconds. */
const RETRY_MS = 20;

/** Clients that write to replicas over HTTP, each one command after the other. */
export class HTTPWriters {
  readonly #service: HTTPService;
  readonly #count: number;
  readonly #pauseMs: number;
  /** Commands that were applied, as their clients were told. */
  readonly applied: string[] = [];
  /** Commands that were not. */
  readonly notApplied: string[] = [];
  #hasEnded = false;

  /** @param pauseMs how long each waits between two commands, in milliseconds */
  constructor(service: HTTPService, count: number, pauseMs = 0) {
    this.#service = service;
    this.#count = count;
    this.#pauseMs = pauseMs;
  }

  /** Writes until {@link HTTPWriters.end} is called. */
  async run(): Promise<void> {
    const writers = Array.from({ length: this.#count }, (_, writer) => this.#write(writer));
    await Promise.all(writers);
  }

  /** Resolves when so many more commands were applied. */
  async progress(count: number): Promise<void> {
    const enough = this.applied.length + count;
    while (this.applied.length < enough) await sleep(RETRY_MS);
  }

  end(): void {
    this.#hasEnded = true;
  }

  async #write(writer: number): Promise<void> {
    const { names } = this.#service;
    let server = writer;
    for (let number = 1; !this.#hasEnded; number += 1) {
      const name = names[server % names.length] ?? '';
      const isAnswered = await this.#send(name, `${writer}/${number}`);
      if (this.#pauseMs > 0) await sleep(this.#pauseMs);
      if (isAnswered) continue;
      server += 1;
      await sleep(RETRY_MS);
    }
  }

  /** False when the replica gave no answer. */
  async #send(name: string, command: string): Promise<boolean> {
    try {
      const response = await fetch(this.#service.url(name), { method: 'POST', body: command });
      const answer = await response.text();
      if (response.ok) this.applied.push(command);
      else if (answer === 'ERR_NOT_APPLIED') this.notApplied.push(command);
      return true;
    } catch {
      return false;
    }
  }
}

/** Throws unless a replica has applied what clients were told, each command once. */
export async function compare(
  service: HTTPService,
  name: string,
  { applied, notApplied }: HTTPWriters,
): Promise<void> {
  // Clients write on while the replica answers.
  const [before, after] = [applied.length, notApplied.length];
  const commands = (await service.ask(name, '/')).split('\n');
  const found = new Set(commands);
  const lost = applied.slice(0, before).filter((command) => !found.has(command));
  check(lost.length === 0, `${name} has lost ${lost.length} commands, such as ${lost[0]}`);
  const twice = commands.length - found.size;
  check(twice === 0, `${name} has applied ${twice} commands twice`);
  const wrong = notApplied.slice(0, after).filter((command) => found.has(command));
  check(
    wrong.length === 0,
    `${name} has applied ${wrong[0]}, which its client was told it had not`,
  );
}
