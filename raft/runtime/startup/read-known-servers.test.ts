import { expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { KNOWN_SERVERS } from '../../core/membership/known-servers.ts';
import { TermIndex } from '../../core/term-index.ts';
import { readKnownServers } from './read-known-servers.ts';

const CURRENT = '{"isNew":true,"leaderTerm":2,"voters":["a"]}';
const FIRST_FORMAT = '{"isNew":true,"voters":["a"]}';
/** An emptied voter that has stored every entry, and waits for its readmission. */
const WAITING = {
  record: CURRENT,
  snapshotIndex: 0,
  lastTerm: 2,
  committed: 0,
  campaignGuard: { term: 2, commitIndex: 5 },
};

it.each([
  ['waits', {}, true],
  ['has installed a snapshot', { snapshotIndex: 6, committed: 6 }, true],
  [
    'has an entry of a later leader, in the first format',
    { record: FIRST_FORMAT, lastTerm: 3 },
    true,
  ],
  ['was rolled back, and has not caught up', { committed: 4 }, true],
  ['is still replaying', { lastTerm: 3, campaignGuard: { term: 3, commitIndex: 99 } }, true],
  ['was caught up by a leader that its record does not know', { lastTerm: 3 }, false],
  ['has committed entries', { committed: 5 }, false],
  ['has committed entries, in the first format', { record: FIRST_FORMAT, committed: 5 }, false],
])('decides the mark of a server that %s', async (_, differences, isNew) => {
  const { record, ...stored } = { ...WAITING, ...differences };
  const stable = new InmemStore();
  await stable.set(KNOWN_SERVERS.key, utf8(record));
  const terms = new TermIndex();
  terms.append(1, 8, 2);
  terms.append(9, 9, stored.lastTerm);
  const known = await readKnownServers(stable, { ...stored, terms });
  expect(known).toMatchObject({ isNew, voters: ['a'] });
  expect(new TextDecoder().decode(await stable.get(KNOWN_SERVERS.key))).toContain(`:${isNew}`);
});
