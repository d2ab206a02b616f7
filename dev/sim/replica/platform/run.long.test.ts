import { expect, it } from 'vitest';
import { runPlatform } from './run.ts';

it.each([
  ['restore', 187054969],
  ['recovery', 467902666],
])(
  'does not report split brain when a %s replaces a cluster that lost every disk',
  async (_, seed) => {
    const { violation } = await runPlatform({ seed });
    expect(violation).toBeNull();
  },
);

it('keeps one cluster when discover.expect is reassigned during a recovery', async () => {
  const { violation } = await runPlatform({ seed: 467903635 });
  expect(violation).toBeNull();
});

it('replaces the first replica of a cluster that grew without changing its peers', async () => {
  const { violation } = await runPlatform({ seed: 818924007 });
  expect(violation).toBeNull();
});

it('recovers from a cluster ID mismatch with a lost server that gossip remembers', async () => {
  const { violation } = await runPlatform({ seed: 985000133 });
  expect(violation).toBeNull();
});
