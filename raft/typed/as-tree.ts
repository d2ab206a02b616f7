/**
 * Compares snapshot items regardless of which objects they share. Correct servers can differ in that:
 * one refers to a constant twice, and another to the constant and to a restored copy of it.
 */

import { hashOf } from '../../internal/hash-value.ts';
import { type GraphNode, groupEquivalent } from './equivalent-nodes.ts';

/** A value is too large to traverse as a tree beyond this many values, or levels of nesting. */
const MAX_VALUES = 2 ** 22;
const MAX_DEPTH = 1200;
/** In such a value, a repeated object of up to this many values is still repeated in full. */
const MAX_REPEATED_VALUES = 100;

/** The size of a value if every shared object were copied. */
interface Extent {
  values: number;
  depth: number;
}

function isContainer(value: unknown): value is object {
  if (typeof value !== 'object') return false;
  return Array.isArray(value) || Object.prototype.toString.call(value) === '[object Object]';
}

const ENDLESS: Extent = { values: Number.POSITIVE_INFINITY, depth: Number.POSITIVE_INFINITY };

function measure(container: object, extents: Map<object, Extent>): Extent {
  const known = extents.get(container);
  if (known !== undefined) return known;
  // An object that is reached again before it is complete is part of a cycle.
  extents.set(container, ENDLESS);
  const extent = { values: 1, depth: 1 };
  for (const part of Array.isArray(container) ? container : Object.values(container)) {
    const inner = isContainer(part) ? measure(part, extents) : null;
    extent.values += inner?.values ?? 1;
    extent.depth = Math.max(extent.depth, 1 + (inner?.depth ?? 0));
  }
  extents.set(container, extent);
  return extent;
}

/** Returns an object's keys in an order that does not depend on how it was built. */
function keysOf(container: object): string[] {
  return Array.isArray(container) ? Object.keys(container) : Object.keys(container).sort();
}

/** Groups the large objects in `root` that have equal values, however deep one looks. */
function groupEqual(root: object, isLarge: (value: unknown) => value is object) {
  const nodes = new Map<object, GraphNode>();
  const nodeOf = (object: object): GraphNode => {
    const known = nodes.get(object);
    if (known !== undefined) return known;
    const fields = keysOf(object).map((key) => {
      const part: unknown = Reflect.get(object, key);
      return isLarge(part) ? [key] : [key, part];
    });
    const node = { label: hashOf([Array.isArray(object), fields]), parents: [] };
    nodes.set(object, node);
    return node;
  };
  nodeOf(root);
  // The loop also visits what it adds.
  for (const [object, node] of nodes) {
    for (const [position, key] of keysOf(object).entries()) {
      const part: unknown = Reflect.get(object, key);
      if (isLarge(part)) nodeOf(part).parents.push([node, position]);
    }
  }
  const groups = groupEquivalent(nodes.values());
  return (object: object) => groups.get(nodeOf(object));
}

/**
 * Returns a decoded item in a form that recursive code can traverse as a tree. That is the item
 * itself, unless it has a cycle or its shared objects multiply its size. In that case, a large
 * object that equals one nearer to the root is replaced with the text `<object N>`. Equal items have
 * equal results, whichever objects they share.
 */
export function asTree(item: unknown, maxValues = MAX_VALUES): unknown {
  if (!isContainer(item)) return item;
  const extents = new Map<object, Extent>();
  const { values, depth } = measure(item, extents);
  if (values <= maxValues && depth <= MAX_DEPTH) return item;
  const isLarge = (value: unknown): value is object =>
    isContainer(value) && measure(value, extents).values > MAX_REPEATED_VALUES;
  const groupOf = groupEqual(item, isLarge);
  const numbers = new Map<unknown, number>();
  const copies: object[] = [];
  const copy = (object: object): object | string => {
    const group = groupOf(object);
    if (numbers.has(group)) return `<object ${numbers.get(group)}>`;
    numbers.set(group, numbers.size);
    const shallow = Array.isArray(object) ? [...object] : { ...object };
    copies.push(shallow);
    return shallow;
  };
  const tree = copy(item);
  // The loop also visits what it adds.
  for (const holder of copies) {
    for (const key of keysOf(holder)) {
      const part: unknown = Reflect.get(holder, key);
      if (isLarge(part)) Reflect.set(holder, key, copy(part));
    }
  }
  return tree;
}
