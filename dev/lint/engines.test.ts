import { subset } from 'semver';
import { expect, it } from 'vitest';
import { readText } from './source-tree.ts';

interface Lockfile {
  packages: Record<string, { engines?: { node?: string } }>;
}

// If this fails, choose another version of the package, using `overrides` if it is indirect.
it('locks only packages that support every release of Node.js 26 that quorate does', () => {
  const { packages }: Lockfile = JSON.parse(readText('package-lock.json'));
  const unsupported = Object.entries(packages)
    .filter(([, { engines }]) => !subset('^26.12.1', engines?.node ?? '*'))
    .map(([path, { engines }]) => `${path} requires ${engines?.node}`);
  expect(unsupported).toEqual([]);
});
