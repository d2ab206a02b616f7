import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { faults } from './faults.ts';
import { plantedBugs, withPlanted } from './planted-bugs.ts';

describe('a bug for torture', () => {
  it.each(plantedBugs)('$name is planted, and removed again', async (bug) => {
    expect(Object.keys(faults).filter((known) => known.includes(bug.fault))).not.toEqual([]);
    let built = '';
    await withPlanted({ ...bug, name: `test-${bug.name}` }, async (program) => {
      built = program;
      expect(await readFile(program, 'utf8')).toContain('async function startNode');
    });
    expect(existsSync(built)).toBe(false);
  });

  it('has a name of its own', () => {
    expect(new Set(plantedBugs.map(({ name }) => name)).size).toBe(plantedBugs.length);
  });
});
