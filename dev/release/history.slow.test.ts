import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { needs } from '../fixtures/needs.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { git, lastRelease, RC2_COMMIT } from './history.ts';

it('finds the last release by tag, falling back to 1.0.0-rc.2', async (context) => {
  needs(context, 'git');
  const directory = await temporaryDirectory(context.onTestFinished);
  const commit = (file: string): string => {
    writeFileSync(join(directory, file), '');
    git(['add', '.'], directory);
    const settings = ['user.name=a', 'user.email=a@example.com', 'commit.gpgSign=false'];
    git([...settings.flatMap((one) => ['-c', one]), 'commit', '-m', file], directory);
    return git(['rev-parse', 'HEAD'], directory);
  };
  git(['init'], directory);
  commit('first');
  const candidate = commit('candidate');
  const final = commit('final');
  commit('later');
  expect(lastRelease(directory).commit).toBe(RC2_COMMIT);
  git(['update-ref', 'refs/tags/v1.0.0-rc.2', candidate], directory);
  git(['update-ref', 'refs/tags/v1.0.0', final], directory);
  expect(lastRelease(directory).commit).toBe(final);
  git(['tag', 'v1.1.0'], directory);
  expect(lastRelease(directory).commit, 'a release is not compared with itself').toBe(final);

  git(['clone', '--depth=1', pathToFileURL(directory).href, 'shallow'], directory);
  expect(() => lastRelease(join(directory, 'shallow'))).toThrow('got a shallow clone');
});
