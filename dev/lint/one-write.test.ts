import { expect, it } from 'vitest';
import { parts } from '../one-write/page.ts';
import { placesIn } from '../one-write/places.ts';
import { readText } from './source-tree.ts';

it('docs/one-write.md names functions that are in their files', () => {
  const hops = parts.flatMap(({ hops }) => hops);
  expect(hops.length).toBeGreaterThan(30);
  const wrong = hops.filter(
    ({ name, path }) => !placesIn(path, readText(path)).some((place) => place.name === name),
  );
  expect(wrong).toEqual([]);
});
