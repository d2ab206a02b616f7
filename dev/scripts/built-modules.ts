import { readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { normalizePath, type Plugin } from 'vite';
import { ROOT } from '../root.ts';

/** Only the test runner can replace a module, so it has to load the sources of such a test. */
const REPLACES_MODULES = /\bvi\.(mock|resetModules)\(/;

/**
 * With `vitest --mode built`, a test imports the modules of dist/ in place of their sources. Node
 * then loads them itself, and they load and run faster than those that the runner transforms.
 */
export const builtModules: Plugin = {
  name: 'built-modules',
  enforce: 'pre',
  config: () => ({ test: { server: { deps: { external: [/\/dist\//] } } } }),
  resolveId(specifier, importer = '') {
    if (!importer.endsWith('.test.ts') || !specifier.endsWith('.ts')) return null;
    if (REPLACES_MODULES.test(readFileSync(importer, 'utf8'))) return null;
    const source = relative(ROOT, resolve(dirname(importer), specifier));
    // Vite's names have forward slashes on Windows, too.
    return normalizePath(join(ROOT, 'dist', source.replace(/ts$/, 'js')));
  },
};
