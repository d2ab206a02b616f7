import { rm } from 'node:fs/promises';
import { beforeAll, expect, it } from 'vitest';
import { needs } from '../../fixtures/needs.ts';
import { buildFirst } from '../../processes/cluster/program.ts';
import { userDirectory } from '../../processes/cluster/user-directory.ts';
import { loopback } from './network.ts';
import { printedWalks, scriptOf, TOURS, takeWalks } from './walks.ts';

beforeAll(buildFirst);

it('each walk of docs/deploy.md is part of a tour', () => {
  const scripts = Object.values(TOURS).flat().map(scriptOf);
  expect(scripts).toEqual(expect.arrayContaining([...printedWalks().values()]));
});

it('the walks with peers lose no write on loopback', async (context) => {
  needs(context, '/proc', 'curl'); // Linux has all of 127.0.0.0/8
  const directory = userDirectory();
  context.onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await takeWalks(TOURS['peers'] ?? [], loopback(), directory);
});
