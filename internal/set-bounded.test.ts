import { expect, it } from 'vitest';
import { setBounded } from './set-bounded.ts';

it('evicts the key that was set least recently', () => {
  const map = new Map<string, number>();
  for (const [value, key] of ['a', 'b', 'a', 'c'].entries()) setBounded(map, key, value, 2);
  expect(Object.fromEntries(map)).toEqual({ a: 2, c: 3 });
});
