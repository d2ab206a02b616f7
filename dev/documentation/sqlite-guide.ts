/** Sets up the SQLite example of `docs/guides/worker-threads.md` for tests. */
import { writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { readCodeBlocks } from './page-service.ts';

/** False before Node.js 22.13. */
export const HAS_SQLITE = isBuiltin('node:sqlite');

/** Creates a temporary project that contains the example's files, unchanged. */
export function sqliteProject(): string {
  const directory = userDirectory();
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ type: 'module' }));
  for (const text of readCodeBlocks('docs/guides/worker-threads.md', 'js')) {
    const name = /^\/\/ (sqlite-\w+\.js|bootstrap\.js)\n/.exec(text)?.[1];
    if (name !== undefined) writeFileSync(join(directory, name), text);
  }
  return directory;
}
