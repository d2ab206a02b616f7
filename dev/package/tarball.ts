import { brokenLinks } from '../lint/documents.ts';
import { type Graph, type Import, reachFrom } from '../lint/imports.ts';

/** What a user has no use for, or what would run by accident in the tests of others. */
const UNWANTED = /\.(test|config)\.|(^|\/)(dev|examples|node_modules)\//;
/** What the build makes for the command, and no import leads to. */
const BUNDLED = ['dist/operator/command/dashboard/page.html', 'dist/operator/command/LICENSES.txt'];

/**
 * The built file that each sub-path of `exports` leads to, without the leading `./`.
 *
 * @param condition "browser" for the sub-paths that lead elsewhere in a page
 */
export function targetsOf(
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

/** What is wrong with the names of the files in a tarball. */
export function wrongFiles(files: readonly string[], targets: Iterable<string>): string[] {
  const there = new Set(files);
  const unwanted = files.filter((file) => UNWANTED.test(file));
  const papers = ['LICENSE', 'README.md', 'CHANGELOG.md', 'SECURITY.md', 'package.json'];
  const wanted = [...papers, 'docs/when-things-go-wrong.md', ...BUNDLED];
  const types = [...targets].flatMap((target) => [target, target.replace(/\.js$/, '.d.ts')]);
  return [
    ...unwanted.map((file) => `${file} does not belong into the tarball`),
    ...[...wanted, ...types].filter((file) => !there.has(file)).map((file) => `${file} is missing`),
  ];
}

/**
 * Links of the documents in a tarball that lead to files that are not in it. Links to sources are
 * for readers of the repository.
 */
export function deadLinks(texts: ReadonlyMap<string, string>, files: readonly string[]): string[] {
  const there = (path: string) =>
    path.endsWith('.ts') || files.some((file) => file === path || file.startsWith(`${path}/`));
  return [...texts].flatMap(([path, text]) => brokenLinks(path, text, there));
}

/** A module and its declarations are one thing: `a.js`, `a.d.ts` and an import of `a.ts`. */
function stemOf(path: string): string {
  return path.replace(/(\.d)?\.[jt]s$/, '');
}

/** What is shipped and no sub-path leads to: leftovers of an old build, or code for us only. */
export function unreachable(graph: Graph, targets: Iterable<string>): string[] {
  const stems = new Map<string, Import[]>();
  for (const [path, imports] of graph) {
    const renamed = imports.map((one) => ({ ...one, target: one.target && stemOf(one.target) }));
    stems.set(stemOf(path), [...(stems.get(stemOf(path)) ?? []), ...renamed]);
  }
  const reached = reachFrom(stems, [...targets].map(stemOf));
  return [...stems.keys()]
    .filter((stem) => !reached.has(stem))
    .map((stem) => `${stem} is shipped and no sub-path leads to it`);
}
