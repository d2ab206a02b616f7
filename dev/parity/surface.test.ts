import { describe, expect, it } from 'vitest';
import { ROOT } from '../root.ts';
import { checkParity } from './check-parity.ts';
import { viewPackage } from './package-view.ts';
import { readSurface } from './surface-list.ts';

const surface = readSurface();

describe('api-surface.json', () => {
  it('lists every export of hashicorp/raft v1.7.3, plus later additions', () => {
    const { functions, errors, constants, types } = surface;
    const methods = types.flatMap(({ methods = [] }) => methods);
    const fields = types.flatMap(({ fields = [] }) => fields);
    const lists = [functions, errors, constants, types, methods, fields];
    expect(lists.map((list) => list.length)).toEqual([32, 16, 26, 82, 195, 111]);
  });
});

describe('the built package', () => {
  it('exports every listed Go name with a matching signature and doc comment', async () => {
    expect(checkParity(surface, await viewPackage(ROOT))).toEqual([]);
  });
});
