import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { ROOT } from '../../root.ts';

/** Processes that have not ended. */
const running = new Set<ChildProcessWithoutNullStreams>();

/** Starts a program in the folder of the repository. */
export function startChild(
  command: string,
  args: readonly string[],
): ChildProcessWithoutNullStreams {
  const child = spawn(command, args, { cwd: ROOT, stdio: 'pipe' });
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
