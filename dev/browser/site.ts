import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { extname, join } from 'node:path';
import { build } from 'esbuild';
import { ROOT } from '../root.ts';

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** The path of an empty page. */
export const BLANK = '/blank.html';
// The link element suppresses the favicon request.
const BLANK_TEXT = '<!doctype html><title>quorate</title><link rel="icon" href="data:,">';

const bundles = new Map<string, Promise<string>>();

async function buildBundle(source: string): Promise<string> {
  // No special options: the package must work with a bundler's defaults.
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, source)],
    bundle: true,
    format: 'esm',
    sourcemap: 'inline',
    write: false,
    logLevel: 'silent',
  });
  const [file] = outputFiles;
  if (file === undefined) throw new Error(`esbuild produced no output for ${source}`);
  return file.text;
}

/** Bundles a TypeScript file into one browser module. Cached per process. */
export function bundle(source: string): Promise<string> {
  return bundles.getOrInsertComputed(source, buildBundle);
}

async function contentOf(path: string): Promise<string | Uint8Array> {
  if (path === BLANK) return BLANK_TEXT;
  const source = path.replace(/^\//, '').replace(/\.js$/, '.ts');
  if (path.endsWith('.js') && existsSync(join(ROOT, source))) return bundle(source);
  return readFile(join(ROOT, path));
}

/**
 * Serves the repository on loopback. `a/b.js` resolves to the bundle of `a/b.ts`, so a page
 * starts a worker with `new Worker(new URL('./b.js', import.meta.url), { type: 'module' })`.
 */
export async function startSite(): Promise<{ readonly url: string; readonly server: Server }> {
  const server = createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '/', 'http://site');
    const type = contentTypes[extname(pathname)] ?? 'application/octet-stream';
    contentOf(pathname).then(
      (content) => response.writeHead(200, { 'content-type': type }).end(content),
      (error) => response.writeHead(404, { 'content-type': 'text/plain' }).end(String(error)),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  if (typeof address !== 'object' || address === null) throw new Error('the site has no port');
  return { url: `http://127.0.0.1:${address.port}`, server };
}
