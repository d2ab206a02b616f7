import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

/**
 * Maps a marker for each lazily loaded module to the only subpaths allowed to load it on import. Our
 * own modules are identified by the bundler's comments.
 */
const ON_DEMAND: Readonly<Record<string, readonly string[]>> = {
  'node_modules/pino/': ['quorate/observer'],
  '// addons/gossip/runner.ts': ['quorate/gossip'],
  '// addons/admin/requests/admin-server.ts': ['quorate/admin', 'quorate/cluster'],
  '// testing/sim/checker/': ['quorate/testing/sim'],
};

/** Runs a program in a new process, and parses what it prints. */
function evaluate<T>(cwd: string, program: string): T {
  const args = ['--input-type=module', '--eval', program];
  return JSON.parse(execFileSync(process.execPath, args, { cwd, encoding: 'utf8' }));
}

/** Throws if a subpath eagerly loads a lazy module, or if bundling renamed one of its exports. */
export function checkImport(folder: string, specifier: string): void {
  const program = `
    import { Session } from 'node:inspector';
    const exported = Object.entries(await import('${specifier}'));
    const renamed = exported.filter(([key, it]) => typeof it === 'function' && it.name !== key);
    const session = new Session();
    const urls = [];
    session.connect();
    session.on('Debugger.scriptParsed', ({ params }) => urls.push(params.url));
    session.post('Debugger.enable');
    console.log(JSON.stringify({ renamed: renamed.map(([, it]) => it.name), urls }));
  `;
  const { renamed, urls } = evaluate<{ renamed: string[]; urls: string[] }>(folder, program);
  if (renamed.length > 0) throw new Error(`bundling renamed exports to ${renamed}`);
  const native = urls.find((url) => /\/node_modules\/(koffi|lmdb|piscina)\//.test(url));
  if (native !== undefined) throw new Error(`${specifier} eagerly loads ${native}`);
  const ours = urls.filter((url) => url.includes('/dist/bundle/'));
  const loaded = [...urls, ...ours.map((url) => readFileSync(fileURLToPath(url), 'utf8'))].join();
  for (const [file, owners] of Object.entries(ON_DEMAND)) {
    if (loaded.includes(file) === owners.includes(specifier)) continue;
    throw new Error(`expected ${file} to be loaded by ${owners.join(', ')} and no other subpath`);
  }
}
