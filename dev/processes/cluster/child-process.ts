import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const top = fileURLToPath(new URL('../..', import.meta.url));
/** The repository, whether this runs from its sources or from what was built of them. */
const root = path.basename(top) === 'dist' ? path.dirname(top) : top;

/** Processes that have not ended. */
const running = new Set<ChildProcessWithoutNullStreams>();

/** Starts a program in the folder of the repository. */
export function startChild(
  command: string,
  args: readonly string[],
): ChildProcessWithoutNullStreams {
  const child = spawn(command, args, { cwd: root, stdio: 'pipe' });
  running.add(child);
  child.once('close', () => running.delete(child));
  // Writing to a process that has just been killed is no mistake.
  child.stdin.on('error', () => {});
  return child;
}

/** Kills what a test has left behind. */
export async function killChildren(): Promise<void> {
  const ended = [...running].map((child) => once(child, 'close'));
  for (const child of running) child.kill('SIGKILL');
  await Promise.all(ended);
}
