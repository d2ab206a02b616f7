import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

/** The size of each value with which the map is filled. */
export const VALUE_BYTES = 1000;
export const HEAP_LIMIT_MB = 256;

export const keyOf = (number: number): string => `key/${String(number).padStart(10, '0')}`;
export const firstValueOf = (key: string): string => `0 ${key}`.padEnd(VALUE_BYTES, '.');

/** What large-replica.ts does for its parent. */
export interface LargeCalls {
  /** Waits until it has all writes. `startMs` is how long `startReplica` took. */
  ready(none: null): Promise<{ startMs: number; keys: number; installed: number }>;
  /** Adds keys until the map has so many. Leaves a short log until the next start. */
  fill(keys: number): Promise<void>;
  /** Answers with its milliseconds. */
  checkpoint(none: null): Promise<number>;
  /** Starts writers on random keys. With `reports`, each acknowledgement is a message. */
  beginWrites(writers: { count: number; pauseMs: number; reports: boolean }): Promise<void>;
  /** Answers with the number of writes. */
  endWrites(none: null): Promise<number>;
  /** The bytes in use after a garbage collection. */
  heap(none: null): Promise<number>;
  stampsOf(keys: readonly string[]): Promise<number[]>;
  /** Of all keys and values. */
  digest(none: null): Promise<string>;
  close(none: null): Promise<void>;
}

/** What large-replica.ts sends. */
export type LargeMessage =
  | { readonly result: unknown }
  | { readonly filled: number }
  | { readonly acknowledged: readonly [key: string, stamp: number] };

/** A process of large-replica.ts. It takes one call at a time. */
export class LargeReplica {
  /** The stamp of the last write that was reported for each key. */
  readonly acknowledged = new Map<string, number>();
  onFilled: (keys: number) => void = () => {};
  /** Rejects when the process ends. */
  readonly failure: Promise<never>;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown[]>;
  readonly #started: Promise<unknown>;
  #answer: (result: unknown) => void = () => {};

  /** @param args its id, address and directory; to join, also the address of a member */
  constructor(args: readonly string[]) {
    const program = fileURLToPath(new URL('./large-replica.js', import.meta.url));
    const execArgv = [`--max-old-space-size=${HEAP_LIMIT_MB}`, '--expose-gc'];
    this.#child = fork(program, args, { execArgv });
    this.#exited = once(this.#child, 'exit');
    this.failure = this.#exited.then(([code, signal]) => {
      throw new Error(`a replica ended with ${signal ?? code}`);
    });
    this.#child.on('message', (message: LargeMessage) => {
      if ('result' in message) this.#answer(message.result);
      else if ('filled' in message) this.onFilled(message.filled);
      else this.acknowledged.set(...message.acknowledged);
    });
    this.#started = this.#nextResult();
  }

  /** Rejects if the process ends first. */
  async call<Name extends keyof LargeCalls>(
    name: Name,
    argument: Parameters<LargeCalls[Name]>[0],
  ): Promise<Awaited<ReturnType<LargeCalls[Name]>>> {
    await this.#started;
    // If the process has ended, the next line says so.
    this.#child.send([name, argument], () => {});
    return (await this.#nextResult()) as Awaited<ReturnType<LargeCalls[Name]>>;
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }

  #nextResult(): Promise<unknown> {
    const result = new Promise((resolve) => {
      this.#answer = resolve;
    });
    return Promise.race([result, this.failure]);
  }
}
