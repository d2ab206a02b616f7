import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { build } from 'esbuild';
import { brokenCitations, brokenLinks } from '../lint/documents.ts';

/** Files that users do not need, or that their test runners could pick up by accident. */
const UNWANTED = /\.(test|config)\.|(^|\/)(dev|node_modules)\/|\/examples\/.*\.[jt]s$/;
const EXAMPLE_SOURCE = /^examples\/.*\.[jt]s$/;
/** Pages for people who change quorate, which stay in the repository. */
export const MAINTAINER_PAGES = /^(CONTRIBUTING\.md$|docs\/maintainers\/)/;
/** Generated CLI assets that no module imports. */
const BUNDLED = [
  'dist/bundle/addons/cli/dashboard/page.html',
  'dist/bundle/addons/cli/LICENSES.txt',
];

/** The fields of `npm pack --json` that the checks use. */
export interface Packed {
  readonly filename: string;
  readonly unpackedSize: number;
  readonly files: readonly { readonly path: string }[];
}

/** Builds an npm invocation. On Windows `npm` is a shell script, so Node runs its entry point. */
export function npmCommand(...args: string[]): [file: string, args: string[]] {
  const { npm_execpath: program } = process.env;
  return program === undefined ? ['npm', args] : [process.execPath, [program, ...args]];
}

/** Runs `npm pack` with additional options. */
export function pack(...options: string[]): Packed {
  const args = ['pack', '--json', '--foreground-scripts=false', ...options];
  return parsePackOutput(execFileSync(...npmCommand(...args), { encoding: 'utf8' }));
}

/** Parses the output of `npm pack --json`, skipping any lines that a build printed first. */
export function parsePackOutput(stdout: string): Packed {
  // npm 11 prints an array, and npm 12 prints an object keyed by package name.
  const [packed] = Object.values<Packed>(JSON.parse(stdout.slice(stdout.search(/^[[{]/m))));
  if (packed === undefined) throw new Error(`npm pack reported no tarball: ${stdout}`);
  return packed;
}

/**
 * Maps each subpath in `exports` to its built file, without the leading `./`.
 *
 * @param condition "browser" selects the subpaths that have a separate browser build
 */
export function exportTargets(
  exports: Readonly<Record<string, unknown>>,
  condition: 'default' | 'browser' = 'default',
): Map<string, string> {
  const targets = new Map<string, string>();
  for (const [subPath, target] of Object.entries(exports)) {
    const file = typeof target === 'object' && target !== null && Reflect.get(target, condition);
    if (typeof file === 'string') targets.set(subPath, file.replace('./', ''));
  }
  return targets;
}

/** Reports unwanted and missing files in a tarball. */
export function fileListProblems(files: readonly string[], targets: Iterable<string>): string[] {
  const included = new Set(files);
  const unwanted = files.filter((file) => UNWANTED.test(file) || MAINTAINER_PAGES.test(file));
  const rootFiles = ['LICENSE', 'README.md', 'CHANGELOG.md', 'SECURITY.md', 'package.json'];
  const wanted = [
    ...rootFiles,
    'docs/operations/troubleshooting.md',
    'docs/operations/disaster-recovery.md',
    'docs/reference/errors.md',
    ...BUNDLED,
  ];
  return [
    ...unwanted.map((file) => `${file} does not belong in the tarball`),
    ...[...wanted, ...targets]
      .filter((file) => !included.has(file))
      .map((file) => `${file} is missing`),
  ];
}

/** Reports any difference between a tarball's example code and the files that users copy. */
export async function exampleProblems(files: readonly string[]): Promise<string[]> {
  const { metafile } = await build({
    entryPoints: [
      'examples/raft-kv/server.ts',
      'examples/go-json/codec.ts',
      'examples/go-msgpack/codec.ts',
      'examples/recipes/deduplicate.ts',
      'examples/recipes/watch.ts',
      'examples/worker-fsm/*.js',
      'examples/worker-snapshots/*.js',
    ],
    outdir: 'unused',
    bundle: true,
    packages: 'external',
    format: 'esm',
    metafile: true,
    write: false,
  });
  const imported = Object.keys(metafile.inputs);
  const unwanted = files.filter((file) => EXAMPLE_SOURCE.test(file) && !imported.includes(file));
  return [
    ...unwanted.map((file) => `${file} does not belong in the tarball`),
    ...imported.filter((file) => !files.includes(file)).map((file) => `${file} is missing`),
  ];
}

/**
 * Reports documentation links to files missing from the tarball. Links to source files are exempt
 * because they are meant for readers of the repository.
 */
export function deadLinks(texts: ReadonlyMap<string, string>, files: readonly string[]): string[] {
  const included = (path: string) =>
    path.endsWith('.ts') || files.some((file) => file === path || file.startsWith(`${path}/`));
  return [...texts].flatMap(([path, text]) => brokenLinks(path, text, included));
}

/** Reports pages that the tarball's code, types or alerts cite, but that it does not include. */
export function deadCitations(
  sources: ReadonlyMap<string, string>,
  pages: ReadonlyMap<string, string>,
): string[] {
  return [...sources].flatMap(([path, source]) => brokenCitations(path, source, pages));
}
