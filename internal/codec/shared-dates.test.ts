import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { NoteTag, takeNote } from './item-notes.ts';
import { SharedDates } from './shared-dates.ts';

const NIL = Uint8Array.of(0xc0);

function withItems(items: readonly Date[][]): SharedDates {
  const dates = new SharedDates(false);
  for (const item of items) {
    for (const [number, date] of item.entries()) dates.add(date, number);
    dates.endItem();
  }
  dates.finish();
  return dates;
}

function notesOf(items: readonly Date[][]): (readonly number[])[] {
  const dates = withItems(items);
  return items.map((_, at) => takeNote(NoteTag.SharedDates, dates.amend(NIL, at))[0]);
}

it('notes the dates of earlier items by number, and then those of later items by ID', () => {
  const [a, b, c, d] = [new Date(1), new Date(2), new Date(3), new Date(4)];
  expect(notesOf([[a, b], [b, a], [c, d, a, new Date(1), b], [], [d, c]])).toEqual([
    [1, 0, 0, 1],
    [0, 0, 1, 1],
    [2, 1, 4, 0, 1, 2, 0, 3],
    [],
    [0, 2, 1, 3],
  ]);
});

it('finds a date again after thousands of others', () => {
  const shared = new Date(0);
  const others = Array.from({ length: 10_000 }, () => new Date(0));
  expect(notesOf([[shared], others, [shared]])).toEqual([[0, 0], [], [0, 0]]);
});

it.each([1, 2])('needs no object for a date that is in %d items', (places) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  const heapBytes = (): number => {
    collect();
    return getHeapStatistics().used_heap_size;
  };
  const items = Array.from({ length: 2 ** 16 }, (_, timeMs) => [new Date(timeMs)]);
  const all = places === 1 ? items : [...items, ...items];
  const beforeBytes = heapBytes();
  const dates = withItems(all);
  // A `Map` entry takes 28 bytes, and the smallest useful object as much again.
  expect((heapBytes() - beforeBytes) / items.length).toBeLessThan(50);
  expect(dates.isPending && all.length).toBe(places * items.length);
});
