import { satisfies, subset } from 'semver';
import { expect, it } from 'vitest';
import { readText } from './source-tree.ts';

interface Lockfile {
  packages: Record<string, { engines?: { node?: string } }>;
}

/** The oldest supported Node.js, and recent releases of each later LTS line. */
const NODE_RANGES = ['^20.19.0', '^22.22.0', '^24.16.0', '^26.10.0'];

// If this fails, choose an older version of the package, using `overrides` if it is indirect.
it.each(NODE_RANGES)('locks only packages that support Node.js %s', (range) => {
  const { packages }: Lockfile = JSON.parse(readText('package-lock.json'));
  const unsupported = Object.entries(packages)
    .filter(([, { engines }]) => !subset(range, engines?.node ?? '*'))
    .map(([path, { engines }]) => `${path} requires ${engines?.node}`);
  expect(unsupported).toEqual([]);
});

it('admits those versions, but not Node.js 22.7.0, which corrupts UTF-8', () => {
  const { engines }: { engines: { node: string } } = JSON.parse(readText('package.json'));
  expect(NODE_RANGES.filter((range) => !subset(range, engines.node))).toEqual([]);
  expect(satisfies('22.7.0', engines.node)).toBe(false);
});
