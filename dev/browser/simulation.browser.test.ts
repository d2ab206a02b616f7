import { beforeAll, describe, expect, it } from 'vitest';
import { BROWSERS, newProfile } from './browser.ts';
import { hashesOf } from './pages/simulation.ts';

const seeds = Array.from({ length: 3 }, (_, i) => i + 1);
let inNode: string[];
beforeAll(async () => {
  inNode = await hashesOf(seeds);
  expect(new Set(inNode)).toHaveLength(seeds.length);
});

describe.each(BROWSERS)('the simulator in %s', (browser) => {
  it('does the same as in Node.js for the same seed', async () => {
    await using profile = await newProfile(browser);
    const tab = await profile.openTab<typeof import('./pages/simulation.ts')>(
      'dev/browser/pages/simulation.ts',
    );
    expect(await tab.call('hashesOf', seeds)).toEqual(inNode);
  });
});
