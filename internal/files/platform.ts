import { createRequire } from 'node:module';
import { isAbsolute } from 'node:path';
import process from 'node:process';
import { RaftError } from '../raft-error.ts';

/** Only the files of this package can resolve a name of its `imports`. */
function isBundled(): boolean {
  try {
    // webpack and Turbopack replace the call by the number or name of a module.
    return !isAbsolute(createRequire(import.meta.url).resolve('#quorate'));
  } catch {
    return true;
  }
}

/** Throws `ERR_PLATFORM` in a bundle, which has neither LMDB's binary nor the file of a thread. */
export function refuseBundle(): void {
  if (!isBundled()) return;
  throw new RaftError(
    'ERR_PLATFORM',
    'quorate must stay outside of the bundle: set --external:quorate in esbuild, ' +
      '--external for each of its sub-paths in ncc, externals in webpack, or ' +
      "serverExternalPackages: ['quorate'] in Next.js (see docs/where-it-runs.md)",
  );
}

/** Throws `ERR_PLATFORM` where a store on disk would fail later. Call it before the first write. */
export function checkPlatform(): void {
  if ('permission' in process && process.permission !== undefined) {
    const text = "quorate cannot keep data on disk under Node's --permission, which forbids fsync";
    throw new RaftError('ERR_PLATFORM', text);
  }
  refuseBundle();
}
