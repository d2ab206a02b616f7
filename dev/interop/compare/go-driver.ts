import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { ROOT } from '../../root.ts';
import { type Driver, PANICKED } from './driver.ts';

const PANIC_EXIT_STATUS = 2;

/** Starts a process that makes calls to hashicorp/raft. */
export function newGoDriver(): Driver {
  const child = spawn(join(ROOT, 'dev/interop/go/bin/compare'));
  // A write fails once the process has exited, and `ended` reports why it exited.
  child.stdin.on('error', () => {});
  const ended = Promise.all([once(child, 'close'), text(child.stderr)]);
  const pending = new Map<number, (result: unknown) => void>();
  let nextID = 0;

  createInterface(child.stdout).on('line', (line) => {
    const { id, result } = JSON.parse(line);
    pending.get(id)?.(result);
    pending.delete(id);
  });

  async function resultOfExit(): Promise<string> {
    const [[status], stderr] = await ended;
    if (status === PANIC_EXIT_STATUS && stderr.startsWith('panic: ')) {
      // A runtime error, such as a call to an unknown node, is a mistake in the script.
      if (!stderr.startsWith('panic: runtime error')) return PANICKED;
    }
    throw new Error(`the Go driver exited with status ${status}: ${stderr}`);
  }

  return {
    implementation: 'go',
    call(request) {
      const id = nextID++;
      child.stdin.write(`${JSON.stringify({ id, ...request })}\n`);
      return Promise.race([new Promise((resolve) => pending.set(id, resolve)), resultOfExit()]);
    },
    async close() {
      child.stdin.end();
      await ended;
    },
  };
}
