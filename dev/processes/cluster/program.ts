import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { startChild } from './child-process.ts';

const POLL_MS = 20;

/** How a program ended and what it printed. */
export interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** A program that runs. */
export interface Program {
  /** What it has printed so far. */
  output(): string;
  /** Resolves when it has printed a line that contains `text`; rejects when it ends before. */
  printed(text: string): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  readonly ended: Promise<Ended>;
}

/** Starts a script of this repository, such as `dist/examples/kv/server.js`. */
export function startProgram(script: string, args: readonly string[]): Program {
  const child = startChild(process.execPath, [script, ...args]);
  const printed = { out: '', err: '' };
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed.out += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    printed.err += text;
  });
  let hasEnded = false;
  const ended = once(child, 'close').then(([code]: unknown[]) => {
    hasEnded = true;
    return { code: typeof code === 'number' ? code : null, ...printed };
  });
  return {
    output: () => printed.out,
    async printed(text) {
      while (!(printed.out + printed.err).includes(text)) {
        if (hasEnded) throw new Error(`ended before it printed "${text}":\n${printed.err}`);
        await sleep(POLL_MS);
      }
    },
    signal: (signal) => void child.kill(signal),
    ended,
  };
}

/** Runs a script to its end. */
export function runProgram(script: string, args: readonly string[] = []): Promise<Ended> {
  return startProgram(script, args).ended;
}

/** Builds when the sources are newer. @throws Error with the compiler's output */
export async function buildFirst(): Promise<void> {
  const { code, out, err } = await runProgram('dev/scripts/build-if-stale.mjs');
  if (code !== 0) throw new Error(`the build failed:\n${out}${err}`);
}
