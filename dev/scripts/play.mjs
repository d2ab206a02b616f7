/**
 * Builds the playground as one self-contained HTML file and serves it on loopback. `--build-only`
 * skips serving, `--images` regenerates the screenshots in docs/getting-started/playground.md instead, and `--to
 * FILE` sets the output path.
 */
import { execSync } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import process from 'node:process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const PORT = 4173;
const root = new URL('../../', import.meta.url);
const to = process.argv.indexOf('--to');
const target = to < 0 ? new URL('dist/playground.html', root) : pathToFileURL(process.argv[to + 1]);

async function bundle(name) {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL(name, root))],
    bundle: true,
    format: 'iife',
    minify: true,
    target: 'es2022',
    tsconfig: fileURLToPath(new URL('examples/playground/page/tsconfig.json', root)),
    write: false,
  });
  return outputFiles[0].text.trim();
}

const [script, style] = await Promise.all([
  bundle('examples/playground/page/main.tsx'),
  bundle('examples/playground/page/styles/style.css'),
]);
const template = await readFile(new URL('examples/playground/page/index.html', root), 'utf8');
const page = template
  .replace('/* style */', () => style)
  .replace('/* script */', () => script.replaceAll('</script', '<\\/script'));
await mkdir(new URL('.', target), { recursive: true });
await writeFile(target, page);
console.log(`wrote ${fileURLToPath(target)} (${Math.ceil(page.length / 1024)} KiB)`);

if (process.argv.includes('--images')) {
  const options = { cwd: root, stdio: 'inherit', env: { ...process.env, UPDATE_IMAGES: '1' } };
  await import('./playground-screenshot.mjs');
  execSync('npm run test:browser -- playground -t lesson', options);
} else if (!process.argv.includes('--build-only')) {
  const server = createServer((request, response) => {
    // Reject HTTP pipelining: a response has no socket while an earlier one is pending.
    if (response.socket === null) request.socket.destroy();
    else response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(page);
  });
  Object.assign(server, { maxConnections: 256, timeout: 60_000 });
  server.once('listening', () => console.log(`open http://localhost:${server.address().port}`));
  server.once('error', (error) => {
    if (error.code !== 'EADDRINUSE') throw error;
    console.log(`port ${PORT} is in use, so the playground uses another`);
    server.listen(0, '127.0.0.1');
  });
  server.listen(PORT, '127.0.0.1');
}
