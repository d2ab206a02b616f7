import { expect, it } from 'vitest';
import { sourceOfBuilt } from '../lint/reachable.ts';
import { readText } from '../lint/source-tree.ts';
import { ROOT } from '../root.ts';
import { targetsOf } from './tarball.ts';

const { exports } = JSON.parse(readText('package.json'));
const inNode = targetsOf(exports);

/** The names that the source of a built file exports. */
async function namesIn(built = ''): Promise<string[]> {
  return Object.keys(await import(`${ROOT}/${sourceOfBuilt(built)}`));
}

it.each([...targetsOf(exports, 'browser')])(
  '%s has the same names in a page as in Node.js',
  async (subPath, inPage) => {
    expect(await namesIn(inPage)).toEqual(
      expect.arrayContaining(await namesIn(inNode.get(subPath))),
    );
  },
);
