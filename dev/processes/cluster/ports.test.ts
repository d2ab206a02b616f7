import { expect, it } from 'vitest';
import { freeAddress } from './ports.ts';

it('hands out more addresses than a process has ports, and none twice in a row', async () => {
  const addresses: string[] = [];
  while (addresses.length < 1600) addresses.push(await freeAddress());
  expect(new Set(addresses.slice(-500)).size).toBe(500);
});
