import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { fc, runs } from '../../dev/fixtures/fast-check.ts';
import { asTree } from './as-tree.ts';

it('returns an item without cycles as it is', () => {
  const account = { balance: 0 };
  const item = [account, account];
  expect(asTree(item)).toBe(item);
});

it('does not depend on whether a cycle shares a large constant', () => {
  const rates = Array.from({ length: 200 }, (_, zone) => zone);
  const treeOf = (otherRates: number[]) => {
    const children: object[] = [];
    const root = { children };
    children.push({ parent: root, rates }, { rates: otherRates, parent: root, last: true });
    return asTree(root);
  };
  expect(treeOf([...rates])).toEqual(treeOf(rates));
  expect(treeOf(rates.with(199, 0))).not.toEqual(treeOf(rates));
});

/** For each node: its value, and the nodes that it points to. */
type Graph = readonly (readonly [number, number, number])[];

function rootOf(graph: Graph): unknown {
  const nodes = graph.map(([value]) => ({ value }));
  for (const [at, [, left, right]] of graph.entries())
    Object.assign(Object(nodes[at]), { left: nodes[left], right: nodes[right] });
  return nodes[0];
}

/** True if every path from node 0 leads to the same value in both graphs. */
function areEquivalent(a: Graph, b: Graph): boolean {
  const pairs = new Map([['0,0', [0, 0]]]);
  for (const [x = 0, y = 0] of pairs.values()) {
    if (a[x]?.[0] !== b[y]?.[0]) return false;
    for (const side of [1, 2]) {
      const pair = [a[x]?.[side] ?? 0, b[y]?.[side] ?? 0];
      if (!pairs.has(String(pair))) pairs.set(String(pair), pair);
    }
  }
  return true;
}

it('returns equal trees for exactly those cyclic items whose values are equal', async () => {
  const SIZE = 12;
  const place = fc.nat(SIZE - 1);
  const node = fc.tuple(fc.constantFrom(0, 0, 0, 0, 1), place, place);
  const nodes = fc.array(node, { minLength: SIZE, maxLength: SIZE });
  const changes = fc.option(fc.tuple(fc.nat(2 * SIZE - 1), node), { freq: 2 });
  const property = fc.property(nodes, fc.nat(), changes, (graph, bits, change) => {
    // Each node gets a twin, and each edge leads to either of them.
    const either = (target: number, at: number) => target + SIZE * ((bits >> (at % 31)) & 1);
    let other: Graph = [...graph, ...graph].map(([value, left, right], at) => [
      value,
      either(left, at),
      either(right, at + 7),
    ]);
    if (change !== null) other = other.with(...change);
    const isSame = isDeepStrictEqual(asTree(rootOf(graph)), asTree(rootOf(other)));
    expect(isSame).toBe(areEquivalent(graph, other));
  });
  await fc.assert(property, runs(300));
});

it('stays small if sharing doubles its size at every level', () => {
  let item: unknown = 0;
  for (let level = 0; level < 100; level += 1) item = [item, item];
  expect(JSON.stringify(asTree(item)).length).toBeLessThan(5000);
});

it('stays shallow if each object refers to the previous one', () => {
  const chain: object[] = [{}];
  for (let length = 1; length < 5000; length += 1) chain.push({ previous: chain.at(-1) });
  expect(JSON.stringify(asTree(chain)).length).toBeLessThan(100 * chain.length);
});
