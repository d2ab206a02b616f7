import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import {
  KEY_CURRENT_TERM,
  KEY_LAST_VOTE_CANDIDATE,
  KEY_LAST_VOTE_TERM,
} from '../../../raft/ports/stable.ts';
import { newFileSnapshotStoreWithLogger } from '../../../snapshot/file/new-file-snapshot-store.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { logOf } from '../../fixtures/runtime.ts';
import { openStore, type StoreName } from '../peer/stores.ts';
import { Acknowledged, type AcknowledgedEntry, type Acknowledgment } from './acknowledged.ts';
import { checkDisk } from './check.ts';

let directory = '';

beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

/** Writes a data directory as it might look after power loss. */
async function writeDisk(
  storeName: StoreName,
  entries: readonly AcknowledgedEntry[],
  { term = 2, voteTerm = 2, candidate = 'peer' } = {},
): Promise<void> {
  const store = await openStore(storeName, directory);
  await store.replaceTail(
    entries[0]?.index ?? 1,
    entries.map(({ index, term: of, text }) => ({ ...logOf(index, of), data: utf8(text) })),
  );
  await store.setUint64(KEY_CURRENT_TERM, term);
  await store.setUint64(KEY_LAST_VOTE_TERM, voteTerm);
  await store.set(KEY_LAST_VOTE_CANDIDATE, utf8(candidate));
  await store.close();
}

async function writeSnapshot(index: number): Promise<void> {
  const snaps = await newFileSnapshotStoreWithLogger(directory, 2, silentLogger);
  const [, trans] = newInmemTransport('node');
  const voter = { suffrage: ServerSuffrage.Voter, id: 'node', address: 'node' };
  const sink = await snaps.create(1, index, 2, new Configuration([voter]), 1, trans);
  await sink.close();
}

const entry = (index: number, term = 2): AcknowledgedEntry => ({
  index,
  term,
  text: `${index}/${term}`,
});
const entriesOf = (...entries: AcknowledgedEntry[]): Acknowledgment => ({
  kind: 'entries',
  entries,
});
const OLD = [1, 2, 3, 4, 5].map((index) => entry(index));

/** Returns acknowledgments for five entries and a vote, followed by `more`. */
function acknowledgedBefore(...more: Acknowledgment[]): Acknowledged {
  const acknowledged = new Acknowledged();
  acknowledged.add(entriesOf(...OLD));
  acknowledged.add({ kind: 'vote', term: 2, candidate: 'peer' });
  for (const ack of more) acknowledged.add(ack);
  return acknowledged;
}

describe.each(['wal', 'lmdb'] as const)('checkDisk on %s', (store) => {
  const check = (acknowledged: Acknowledged) => checkDisk(directory, acknowledged, store);

  it('accepts a disk that holds at least everything acknowledged', async () => {
    await writeDisk(store, [...OLD, entry(6)], { term: 3, voteTerm: 3, candidate: 'other' });
    await check(acknowledgedBefore());
  });

  it.each<[string, AcknowledgedEntry[], Parameters<typeof writeDisk>[2]]>([
    ['entry 5 of term 2 is lost', OLD.slice(0, 4), {}],
    ['entry 5 of term 2 is lost', [...OLD.slice(0, 4), { ...entry(5), text: 'other' }], {}],
    [
      'entry 5 of term 2 is lost',
      [...OLD.slice(0, 4), { ...entry(5, 3), text: '5/2' }],
      { term: 3 },
    ],
    ['term 2 is lost, the store has 1', [], { term: 1, voteTerm: 1 }],
    ['the vote of term 2 is lost', OLD, { voteTerm: 1 }],
    ['the vote of term 2 went to other', OLD, { candidate: 'other' }],
    ['LastVoteTerm: term 5 is ahead of the current term 2', OLD, { voteTerm: 5 }],
  ])('reports the violation "%s"', async (text, entries, state) => {
    await writeDisk(store, entries, state);
    const acknowledged = entries.length > 0 ? acknowledgedBefore() : new Acknowledged();
    if (entries.length === 0) acknowledged.add({ kind: 'vote', term: 2, candidate: 'peer' });
    await expect(check(acknowledged)).rejects.toThrow(text);
  });

  it('allows missing entries that a snapshot covers, but not a missing snapshot', async () => {
    await writeDisk(store, [entry(5)]);
    await writeSnapshot(4);
    await check(acknowledgedBefore());
    await check(acknowledgedBefore({ kind: 'snapshot', index: 4 }));
    const acknowledged = acknowledgedBefore({ kind: 'snapshot', index: 9 });
    await expect(check(acknowledged)).rejects.toThrow('snapshot 9 is lost');
  });

  it('requires an interrupted tail replacement to be atomic', async () => {
    const ack = entriesOf(entry(4, 3), entry(5, 3));
    const acknowledged = acknowledgedBefore();
    acknowledged.setPending(ack);
    const state = { term: 3, voteTerm: 2 };
    await writeDisk(store, [...OLD.slice(0, 3), entry(4, 3)], state);
    await expect(check(acknowledged)).rejects.toThrow('entry 4 of term 2 is lost');
    await writeDisk(store, [entry(5, 3)], state);
    await check(acknowledged);
    await writeDisk(store, OLD.slice(3), state);
    await check(acknowledged);
    acknowledged.add(ack);
    await expect(check(acknowledged)).rejects.toThrow('entry 4 of term 3 is lost');
  });
});

describe('Acknowledged', () => {
  it('drops the acknowledged tail when conflicting entries replace it', () => {
    const acknowledged = acknowledgedBefore(entriesOf(entry(4, 3)));
    expect([...acknowledged.entries.values()]).toEqual([...OLD.slice(0, 3), entry(4, 3)]);
    expect([acknowledged.term, acknowledged.count]).toEqual([3, 3]);
    expect(acknowledged.replacedFrom).toBe(Number.POSITIVE_INFINITY);
  });
});
