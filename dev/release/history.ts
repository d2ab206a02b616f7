import { execFileSync } from 'node:child_process';
import { ROOT } from '../root.ts';

/** Has a folder of fixtures for each release, relative to the repository. */
export const RELEASES = 'dev/release/directories/releases';

/** Runs git in a repository, and returns what it printed. @throws Error if git fails */
export function git(args: readonly string[], cwd = ROOT): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim();
}

/**
 * The commit of the last release: that of the newest tag `v*` before HEAD. A copy of the repository
 * may lack the tags. Then it is the commit that last wrote fixtures, the last step of a release.
 */
export function lastRelease(cwd = ROOT): { readonly commit: string; readonly why: string } {
  if (git(['rev-parse', '--is-shallow-repository'], cwd) === 'true') {
    throw new Error('expected the whole history, got a shallow clone: run "git fetch --unshallow"');
  }
  if (git(['tag', '--merged', 'HEAD', '--no-contains', 'HEAD', '--list', 'v[0-9]*'], cwd) !== '') {
    const tag = git(['describe', '--tags', '--abbrev=0', '--match', 'v[0-9]*', 'HEAD^'], cwd);
    return { commit: git(['rev-parse', `${tag}^{commit}`], cwd), why: `it has the tag ${tag}` };
  }
  const commit = git(['log', '-1', '--format=%H', '--', RELEASES], cwd);
  if (commit === '') throw new Error(`expected a tag v* or a commit of ${RELEASES}, got neither`);
  return { commit, why: 'there is no tag v*, and it wrote the newest fixtures' };
}
