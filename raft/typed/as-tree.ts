/**
 * Compares snapshot items regardless of which objects they share. Correct servers can differ in that:
 * one refers to a constant twice, and another to the constant and to a restored copy of it.
 */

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

/**
 * Returns a decoded item in a form that recursive code can traverse as a tree. That is the item
 * itself, unless it has a cycle or its shared objects multiply its size. In that case, later
 * occurrences of large objects are replaced with the text `<object N>`.
 */
export function asTree(item: unknown): unknown {
  if (!isContainer(item)) return item;
  const extents = new Map<object, Extent>();
  const { values, depth } = measure(item, extents);
  if (values <= MAX_VALUES && depth <= MAX_DEPTH) return item;
  const numbers = new Map<object, number>();
  const copy = (value: unknown): unknown => {
    if (!isContainer(value) || measure(value, extents).values <= MAX_REPEATED_VALUES) return value;
    if (numbers.has(value)) return `<object ${numbers.get(value)}>`;
    numbers.set(value, numbers.size);
    if (Array.isArray(value)) return value.map(copy);
    return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, copy(part)]));
  };
  return copy(item);
}
