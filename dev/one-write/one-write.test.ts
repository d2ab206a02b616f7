import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { buildFirst } from '../e2e/program.ts';
import { ROOT, readText } from '../tidy/source-tree.ts';
import { traceWrite } from './cluster.ts';
import { type Hop, parts } from './page.ts';
import { type Place, placesIn } from './places.ts';

/** Where a hop begins in the built program. */
function placeOf({ name, path }: Hop): Place {
  const built = `dist/${path.replace(/ts$/, 'js')}`;
  const place = placesIn(join(ROOT, built), readText(built)).find((found) => found.name === name);
  if (place === undefined) throw new Error(`expected ${name} in ${path}`);
  return place;
}

/** The first hop that was not called after those before it. */
function firstMissing(hops: readonly Hop[], calls: readonly string[]): string | undefined {
  let at = 0;
  for (const { name } of hops) {
    at = calls.indexOf(name, at) + 1;
    if (at === 0) return name;
  }
  return undefined;
}

describe('docs/one-write.md', () => {
  let calls: Record<string, string[]> = {};
  beforeAll(async () => {
    await buildFirst();
    const places = new Map(
      parts.flatMap(({ hops }) => hops).map((hop) => [hop.name, placeOf(hop)]),
    );
    calls = await traceWrite([...places.values()]);
  });

  it.each(parts)('part $title has the order of a node that runs', ({ title, hops }) => {
    expect(hops.length).toBeGreaterThan(5);
    const node = title.includes('follower') ? 'follower' : 'leader';
    expect(firstMissing(hops, calls[node] ?? []), calls[node]?.join(' ')).toBeUndefined();
  });
});

describe('firstMissing', () => {
  const hops = ['a', 'b', 'a'].map((name) => ({ name, path: '' }));

  it('compares the order, and lets other calls come between', () => {
    expect(firstMissing(hops, ['a', 'c', 'b', 'b', 'a'])).toBeUndefined();
    expect(firstMissing(hops, ['b', 'a', 'a'])).toBe('b');
  });
});
