/**
 * Compiles each module into dist/ for the tools and examples, whose many processes would otherwise
 * each strip the types again.
 * tsdown's unbundled mode is not suitable, because it reorders imports.
 */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';

/** Pages are bundled for the browser by the code that serves them. */
const SKIPPED_DIRECTORY = /^(\..*|coverage|dist|docs|node_modules|page)$/;
const MODULE = /(?<!\.(config|d|test))\.ts$/;
/** A relative import, as esbuild prints it. esbuild does not change its extension. */
const IMPORT = /((?:from |import |import\()"\.\.?\/[^"]+)\.ts"/g;

function modulesIn(directory) {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return SKIPPED_DIRECTORY.test(entry.name) ? [] : modulesIn(path);
    return MODULE.test(entry.name) ? [path] : [];
  });
}

const { outputFiles } = await build({
  entryPoints: modulesIn('.'),
  outdir: 'dist',
  outbase: '.',
  target: 'es2025',
  sourcemap: true,
  write: false,
});
for (const { path, text } of outputFiles) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, path.endsWith('.js') ? text.replace(IMPORT, '$1.js"') : text);
}
