/** Sets up the examples of the worker thread guides for tests. */
import { execFile } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { ROOT } from '../root.ts';

const EXAMPLES = ['examples/worker-fsm', 'examples/worker-snapshots'];

/** Creates a temporary project that contains the examples' files, unchanged. */
export function guideProject(): string {
  const directory = userDirectory(['pino']);
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ type: 'module' }));
  for (const example of EXAMPLES) cpSync(join(ROOT, example), directory, { recursive: true });
  return directory;
}

/** Runs Node.js in a project, and returns its output. The timeout only guards against hangs. */
export async function runNode(cwd: string, args: readonly string[]): Promise<string> {
  const env = { ...process.env, FORCE_COLOR: undefined };
  return (await promisify(execFile)(process.execPath, args, { cwd, env, timeout: 60_000 })).stdout;
}
