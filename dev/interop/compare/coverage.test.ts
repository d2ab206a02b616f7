import { describe, expect, it } from 'vitest';
import { readText } from '../../lint/source-tree.ts';
import { DIFFERENCE_SCRIPTS } from './differences.ts';
import { PARITY_SCRIPTS } from './parity.ts';
import type { Script } from './script.ts';

const page = readText('docs/migration/differences-from-go.md');

describe('the differences from Go', () => {
  const scripts: Script[] = Object.values({ ...DIFFERENCE_SCRIPTS, ...PARITY_SCRIPTS });
  const quoted = scripts.flatMap(({ differences = {} }) =>
    Object.values(differences).map(({ documented }) => documented),
  );

  it('have a script for each row of the first table', () => {
    const [table = ''] = /^(\|.*\n)+/m.exec(page) ?? [];
    const rows = table.trimEnd().split('\n').slice(2);
    const situations = rows.map((row) => row.split('|')[1]?.trim() ?? '');
    expect(situations).toContain('A fatal error occurs');
    expect(situations.filter((situation) => !quoted.includes(situation))).toEqual([]);
  });

  it('include every difference that a script expects', () => {
    const unwrapped = page.replace(/\s+/g, ' ');
    expect(quoted.filter((text) => !unwrapped.includes(text))).toEqual([]);
  });
});
