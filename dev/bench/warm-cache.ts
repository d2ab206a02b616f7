import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { resolve } from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { COMPILE_CACHE, ROOT } from '../root.ts';

/** The library is listed too, because it loads some modules only on demand, or in a thread. */
const MEASURED = [
  '{dev/bench,dev/processes/peer}/**/*.ts',
  '{addons,internal,observer,raft,snapshot,store,transport,worker}/**/*.ts',
];
/** The CLI is measured as a bundle. */
const SKIPPED = ['**/*.test.ts', 'addons/cli/**'];

/**
 * Fills the compile cache, so that no measured child process has to strip types. Loading the
 * stripper costs memory, and makes V8 check every typed array for a detached buffer from then on.
 */
export function warmCompileCache(): void {
  Object.assign(process.env, COMPILE_CACHE);
  const files = globSync(MEASURED, { cwd: ROOT, exclude: SKIPPED });
  // Node.js loads all modules before it runs the first, which exits.
  const input = ['data:text/javascript,process.exit()']
    .concat(files.map((file) => pathToFileURL(resolve(ROOT, file)).href))
    .map((url) => `import ${JSON.stringify(url)};`)
    .join('\n');
  // Each set of V8 flags has its own cache.
  for (const flags of [[], ['--expose-gc']]) {
    execFileSync(process.execPath, [...flags, '--input-type=module'], { input });
  }
}
