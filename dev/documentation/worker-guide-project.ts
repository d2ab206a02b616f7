/** Sets up the `newWorkerFSM` examples of `docs/guides/worker-threads.md` for tests. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { readCodeBlocks } from './page-service.ts';

/** The second page has `bootstrap.js`. */
const GUIDES = ['docs/guides/worker-threads.md', 'docs/guides/worker-snapshots.md'];

/** False before Node.js 22.13. */
export const HAS_SQLITE = isBuiltin('node:sqlite');

/** Creates a temporary project that contains the examples' files, unchanged. */
export function guideProject(): string {
  const directory = userDirectory(['pino']);
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ type: 'module' }));
  for (const text of GUIDES.flatMap((guide) => readCodeBlocks(guide, 'js'))) {
    const name = /^\/\/ ([\w-]+\.js)\n/.exec(text)?.[1];
    if (name !== undefined) writeFileSync(join(directory, name), text);
  }
  return directory;
}

/** Runs Node.js in a project, and returns its output. The timeout only guards against hangs. */
export async function runNode(cwd: string, args: readonly string[]): Promise<string> {
  const env = { ...process.env, FORCE_COLOR: undefined };
  return (await promisify(execFile)(process.execPath, args, { cwd, env, timeout: 60_000 })).stdout;
}
