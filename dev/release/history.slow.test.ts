import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needs } from '../fixtures/needs.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { git, lastReleaseTag } from './history.ts';

it('finds the last release by tag, if there is one', async (context) => {
  needs(context, 'git');
  const directory = await temporaryDirectory(context.onTestFinished);
  const commit = (file: string): string => {
    writeFileSync(join(directory, file), '');
    git(['add', '.'], directory);
    const settings = ['user.name=a', 'user.email=a@example.com', 'commit.gpgSign=false'];
    git([...settings.flatMap((one) => ['-c', one]), 'commit', '-m', file], directory);
    return git(['rev-parse', 'HEAD'], directory);
  };
  expect(lastReleaseTag(directory)).toBeNull();
  git(['init'], directory);
  const first = commit('first');
  expect(lastReleaseTag(directory)).toBeNull();
  git(['update-ref', 'refs/tags/v1.0.0', first], directory);
  expect(lastReleaseTag(directory), 'the first release has no predecessor').toBeNull();
  git(['update-ref', 'refs/tags/v1.0.1', commit('second')], directory);
  const third = commit('third');
  expect(lastReleaseTag(directory)).toBe('v1.0.1');
  git(['update-ref', 'refs/tags/v1.1.0', third], directory);
  expect(lastReleaseTag(directory), 'a release is not compared with itself').toBe('v1.0.1');
});
