import { expect, it } from 'vitest';
import { RaftSearch } from './search.ts';

/** Clients call `restore` about once in 50 requests, and make a request every few milliseconds. */
function searchWithRestores(durationMs: number): RaftSearch {
  const profile = {
    userRestores: true,
    memberChanges: false,
    neighbors: 0,
    spares: 0,
    workEveryMs: 5,
  };
  return new RaftSearch({ nodes: 1, durationMs, faults: [], profile }, null);
}

it('totals the exemptions of its runs by name', async () => {
  const profile = { restoreBlockMs: 10, restoreGraceMs: 5, neighbors: 0, spares: 0 };
  const search = new RaftSearch({ nodes: 1, durationMs: 1, faults: [], profile }, null);
  expect(search.describe()).toContain('exemptions: none');
  for (const seed of [1, 2]) expect(await search.run(seed)).toBeNull();
  expect(search.describe()).toContain('blocking-restore 2');
});

it('needs no exemption for a history with restores', async () => {
  const search = searchWithRestores(3000);
  expect(await search.run(1)).toBeNull();
  expect(search.describe()).toContain('exemptions: none');
});
