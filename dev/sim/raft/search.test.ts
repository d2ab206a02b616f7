import { expect, it } from 'vitest';
import { RaftSearch } from './search.ts';

it('totals the exemptions of its runs by name', async () => {
  const profile = { userRestores: true, memberChanges: false, neighbors: 0, spares: 0 };
  const search = new RaftSearch({ nodes: 1, durationMs: 1, faults: [], profile }, null);
  expect(search.describe()).toContain('exemptions: none');
  for (const seed of [1, 2]) expect(await search.run(seed)).toBeNull();
  expect(search.describe()).toContain('history-with-restores 2');
});
