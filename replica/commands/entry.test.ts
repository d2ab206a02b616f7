import { expect, it } from 'vitest';
import { decodeEntry, encodeEntry } from './entry.ts';

it.each([-1e300, Number.NaN])(
  'a tick of %s ms is refused: any peer can propose one',
  (elapsedMs) => {
    const bytes = encodeEntry({ kind: 'tick', tick: 1, elapsedMs });
    expect(() => decodeEntry(bytes)).toThrow('expected a command of a replica');
  },
);
