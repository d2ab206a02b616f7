import { expect, it } from 'vitest';
import { BROWSER, newProfile } from './profile.ts';

type Buffers = typeof import('./pages/buffers.ts');
type Cluster = typeof import('./pages/cluster.ts');

it(`bootstraps a browser-only cluster and converges after leader failure in ${BROWSER}`, async () => {
  await using profile = await newProfile();
  const tab = await profile.openTab<Cluster>('dev/browser/pages/cluster.ts');
  await tab.call('bootstrap');
  await tab.call('write', 'before');
  const leader = await tab.call('killLeader');
  expect(leader).toMatch(/^worker-\d$/);
  await tab.call('write', 'after');
  const [first, ...others] = await tab.call('read');
  expect(others).toEqual([first, first]);
  expect(first).toHaveLength(4 + 1 + 3);
});

it(`gives a state machine the same Buffer as a server gets, in ${BROWSER}`, async () => {
  await using profile = await newProfile();
  const tab = await profile.openTab<Buffers>('dev/browser/pages/buffers.ts');
  const command = '81a66469676573748100c403c0ffee';
  expect(await tab.call('applyBuffer', command)).toEqual(['c0ffee', '/+4=', 'wP_u', command]);
});
