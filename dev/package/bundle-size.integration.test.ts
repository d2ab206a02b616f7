import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { expect, it } from 'vitest';

/** Minified and compressed by gzip. */
const MAX_BYTES = 129_000;

it(`keeps the gzipped browser bundle of a Raft node under ${MAX_BYTES / 1000} kB`, async () => {
  const names = 'bootstrapCluster, Configuration, defaultConfig, newRaft, ServerSuffrage';
  const { outputFiles } = await build({
    stdin: { contents: `export { ${names} } from 'quorate'`, resolveDir: process.cwd() },
    bundle: true,
    minify: true,
    format: 'esm',
    write: false,
  });
  const sizes = outputFiles.map(({ contents }) => gzipSync(contents).length);
  expect(sizes).toHaveLength(1);
  expect(sizes[0]).toBeLessThan(MAX_BYTES);
});
