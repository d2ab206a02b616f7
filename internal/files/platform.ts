import { createRequire } from 'node:module';
import { isAbsolute } from 'node:path';
import process from 'node:process';
import { RaftError } from '../raft-error.ts';

/** Detects bundling: only files inside this package can resolve its subpath `imports`. */
function isBundled(): boolean {
  try {
    // webpack and Turbopack replace this call with a module ID.
    return !isAbsolute(createRequire(import.meta.url).resolve('#quorate'));
  } catch {
    return true;
  }
}

/** Throws if bundled: a bundle lacks LMDB's binary and the worker thread scripts. */
export function assertNotBundled(): void {
  if (!isBundled()) return;
  throw new RaftError(
    'ERR_UNSUPPORTED_PLATFORM',
    'quorate must be excluded from the bundle: set --external:quorate in esbuild, ' +
      '--external for each of its sub-paths in ncc, externals in webpack, or ' +
      "serverExternalPackages: ['quorate'] in Next.js (see docs/reference/supported-platforms.md)",
  );
}

/** Creates the error for a dependency whose native binary cannot be loaded. */
export function nativeLoadError(name: string, cause: unknown): RaftError {
  const text =
    `${name} cannot be loaded: install it on this system with its optional dependencies, ` +
    'and set outputFileTracingIncludes in Next.js (see docs/reference/supported-platforms.md)';
  return new RaftError('ERR_UNSUPPORTED_PLATFORM', text, { cause });
}

/** Throws `ERR_UNSUPPORTED_PLATFORM` if disk stores cannot work. Call it before any write. */
export function checkPlatform(): void {
  if ('permission' in process && process.permission !== undefined) {
    const text = "quorate cannot keep data on disk under Node's --permission, which forbids fsync";
    throw new RaftError('ERR_UNSUPPORTED_PLATFORM', text);
  }
  assertNotBundled();
}
