// Bundles the libraries of the command into dist/, with their licences: users install none of them.
import { readdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { build } from 'esbuild';

/** The licences of the packages from which a bundle has code. */
async function licencesOf(root, inputs) {
  const folders = inputs.map((input) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0]);
  const texts = [...new Set(folders.filter(Boolean))].sort().map(async (folder) => {
    const names = await readdir(path.join(root, folder));
    const name = names.find((one) => /^licen[cs]e/i.test(one));
    if (name === undefined) throw new Error(`expected a licence in ${folder}, got none`);
    const text = await readFile(path.join(root, folder, name), 'utf8');
    return `=== ${folder.split('node_modules/').at(-1)}\n\n${text}`;
  });
  return (await Promise.all(texts)).join('\n');
}

export async function bundleCommand(root) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['cli/libraries.ts'],
    outfile: 'dist/cli/libraries.js',
    bundle: true,
    platform: 'node',
    format: 'esm',
    minify: true,
    sourcemap: 'external',
    sourcesContent: false,
    metafile: true,
    // Optional in cli-table3, which would colour its borders also in a pipe.
    external: ['@colors/colors/safe'],
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
  });
  const licences = await licencesOf(root, Object.keys(metafile.inputs));
  await writeFile(path.join(root, 'dist/cli/LICENSES.txt'), licences);
}
