import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.ts';

/** The directory with one fixture folder per release, relative to the repository root. */
export const RELEASES = 'dev/release/directories/releases';

/** The commit of 3.1.0, the last release before the first tag. */
export const UNTAGGED_RELEASE = '7af883cbac3e7e29dffcd6bd05e1767d789d9f4a';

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
