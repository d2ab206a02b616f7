import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import type { Rolldown } from 'tsdown';

const PAGE = 'addons/cli/dashboard/page';

/** The license texts of the npm packages that contain `files`. */
function licensesOf(files: readonly string[]): string {
  const folders = files.flatMap(
    (file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file.replaceAll('\\', '/'))?.[0] ?? [],
  );
  const texts = [...new Set(folders)].map((folder) => {
    const license = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
    if (license === undefined) throw new Error(`${folder} has no license file`);
    const text = readFileSync(join(folder, license), 'utf8');
    return `=== ${folder.split('node_modules/').at(-1)}\n\n${text}`;
  });
  return texts.sort().join('\n');
}

/** A tsdown plugin that emits the dashboard as one HTML file, and the licenses of bundled code. */
export const cliAssets: Rolldown.Plugin = {
  name: 'cli-assets',
  async generateBundle() {
    const { metafile, outputFiles } = await build({
      entryPoints: [`${PAGE}/main.tsx`, `${PAGE}/style.css`],
      outdir: 'dist',
      write: false,
      bundle: true,
      minify: true,
      metafile: true,
    });
    let page = readFileSync(`${PAGE}/index.html`, 'utf8');
    for (const { path, text } of outputFiles) {
      page = page.replace(path.endsWith('.css') ? '/* style */' : '/* script */', () => text);
    }
    this.emitFile({ type: 'asset', fileName: 'dashboard/page.html', source: page });

    // The CLI includes modern-tar, the only package in the main bundle.
    const files = [...this.getModuleIds(), ...Object.keys(metafile.inputs)];
    this.emitFile({ type: 'asset', fileName: 'LICENSES.txt', source: licensesOf(files) });
  },
};
