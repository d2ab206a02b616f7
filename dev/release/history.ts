import { execFileSync } from 'node:child_process';
import { ROOT } from '../root.ts';

/** The directory with one fixture folder per release, relative to the repository root. */
export const RELEASES = 'dev/release/directories/releases';
/** The commit of 1.0.0-rc.2, which was never published and has no tag. */
export const RC2_COMMIT = 'a32d179a9aed0824e8dac2e4a81dbc4fef9b3bac';

/** Runs git and returns its trimmed stdout. @throws Error if git fails */
export function git(args: readonly string[], cwd = ROOT): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim();
}

/** Returns the commit of the newest `v*` tag before HEAD, or {@link RC2_COMMIT} if there is none. */
export function lastRelease(cwd = ROOT): { readonly commit: string; readonly why: string } {
  if (git(['rev-parse', '--is-shallow-repository'], cwd) === 'true') {
    throw new Error('expected the whole history, got a shallow clone: run "git fetch --unshallow"');
  }
  if (git(['tag', '--merged', 'HEAD', '--no-contains', 'HEAD', '--list', 'v[0-9]*'], cwd) !== '') {
    const tag = git(['describe', '--tags', '--abbrev=0', '--match', 'v[0-9]*', 'HEAD^'], cwd);
    return { commit: git(['rev-parse', `${tag}^{commit}`], cwd), why: `it has the tag ${tag}` };
  }
  return { commit: RC2_COMMIT, why: 'there is no v* tag, and it is 1.0.0-rc.2' };
}
