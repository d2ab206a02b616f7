import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.ts';

/** The directory with one fixture folder per release, relative to the repository root. */
export const RELEASES = 'dev/release/directories/releases';

/**
 * The builds that came before the first tag. Both report version 1.0.0. The first defines the format
 * versions, and the second added tagged snapshot values and the `KnownServers` record.
 */
export const UNTAGGED_BUILDS = [
  '0dfbdb402f34d2a54f1069b0037ea3bb50e6b08e',
  'a39185357d7622e7fffb0424762006a17b28afb1',
];

/** Runs git and returns its trimmed stdout. @throws Error if git fails */
export function git(args: readonly string[], cwd = ROOT): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim();
}

/**
 * Returns the newest `v*` tag before HEAD, or `null` if there is none or `root` is not a Git clone.
 * A shallow clone may lack the tag.
 */
export function lastReleaseTag(root = ROOT): string | null {
  if (!existsSync(join(root, '.git'))) return null;
  const tags = git(['tag', '--merged', 'HEAD', '--no-contains', 'HEAD', '--list', 'v[0-9]*'], root);
  if (tags === '') return null;
  return git(['describe', '--tags', '--abbrev=0', '--match', 'v[0-9]*', 'HEAD^'], root);
}
