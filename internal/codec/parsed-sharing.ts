import { isDate, isMap, isSet } from '../type-guards.ts';
import { formatPath, placesIn } from './value-path.ts';

/** Counts the places that hold each object, in the order in which the objects are found. */
function countPlaces(root: unknown): Map<object, number> {
  const counts = new Map<object, number>();
  const add = (value: unknown): void => {
    if (typeof value !== 'object' || value === null || isDate(value)) return;
    counts.set(value, (counts.get(value) ?? 0) + 1);
  };
  add(root);
  // The loop also visits what it adds.
  for (const object of counts.keys()) {
    if (isMap(object)) for (const entry of object) entry.forEach(add);
    else if (isSet(object)) object.forEach(add);
    else if (!ArrayBuffer.isView(object)) Object.values(object).forEach(add);
  }
  return counts;
}

/**
 * Throws unless the result of `parseItem` still holds each of an item's shared objects in as many
 * places. It may replace the objects around them.
 *
 * @param decode returns a new copy of the item
 */
export function assertSharingIsParsed(
  decode: () => unknown,
  parseItem: (value: unknown) => unknown,
): void {
  const decoded = decode();
  const before = [...countPlaces(decoded)];
  const after = countPlaces(parseItem(decoded));
  const lost = before.findIndex(([one, count]) => count > 1 && (after.get(one) ?? 0) < count);
  if (lost < 0) return;
  // `parseItem` may have modified its argument.
  const item = decode();
  const [object = {}] = countPlaces(item).keys().drop(lost);
  const [first, second] = placesIn(item)
    .filter((place) => place.object === object)
    .map((place) => formatPath(place.path()) || 'the item');
  throw new TypeError(
    `${first} and ${second} are one object, which parseItem copies or drops. With sharedObjects: ` +
      "'keep', return its argument from parseItem, and convert the item in restore",
  );
}
