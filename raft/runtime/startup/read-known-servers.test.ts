import { expect, it } from 'vitest';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { KNOWN_SERVERS } from '../../core/identity/known-servers.ts';
import { readKnownServers } from './read-known-servers.ts';

it.each([
  ['{"isNew":true,"isBlank":true,"voters":["a"]}', 0],
  ['{"isNew":true,"leaderTerm":2,"voters":["a"]}', 9],
])('keeps the mark in %s, and drops the keys that would go stale', async (record, lastIndex) => {
  const stable = new InmemStore();
  await stable.set(KNOWN_SERVERS.key, utf8(record));
  const known = await readKnownServers(stable, { lastIndex, snapshotIndex: 0 });
  expect(known).toEqual({ isNew: true, voters: ['a'] });
  expect(utf8ToString(await stable.get(KNOWN_SERVERS.key))).toBe('{"isNew":true,"voters":["a"]}');
});

it('reads the non-voters that a roll call did not find', async () => {
  const stable = new InmemStore();
  const record = '{"isNew":false,"voters":["a"],"unfound":[{"id":"z","address":"z:1"}]}';
  await stable.set(KNOWN_SERVERS.key, utf8(record));
  const { unfound } = await readKnownServers(stable, { lastIndex: 9, snapshotIndex: 0 });
  expect(unfound).toEqual([{ id: 'z', address: 'z:1' }]);
});

it.each([true, false])('reads the stored guard of a server whose mark is %s', async (isNew) => {
  const stable = new InmemStore();
  await stable.set(KNOWN_SERVERS.key, utf8(`{"isNew":${isNew},"voters":[],"guardsMoves":true}`));
  const { guardsMoves } = await readKnownServers(stable, { lastIndex: 9, snapshotIndex: 0 });
  expect(guardsMoves).toBe(true);
});
