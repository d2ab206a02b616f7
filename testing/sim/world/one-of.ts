import { type Random, randomInteger } from '../../../internal/random.ts';

/** Draws one of some things; `undefined` when there is none. */
export function oneOf<T>(random: Random, items: readonly [T, ...T[]]): T;
export function oneOf<T>(random: Random, items: readonly T[]): T | undefined;
export function oneOf<T>(random: Random, items: readonly T[]): T | undefined {
  return items[randomInteger(random, 0, items.length - 1)];
}
