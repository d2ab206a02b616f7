import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT, readText } from './tidy/source-tree.ts';

/** `| what holds | `title` in `path` |` */
const row = /^\| (.+) \| `(.+)` in `([\w./-]+\.test\.ts)` \|$/;

it('every sentence of SECURITY.md about what holds has a test that proves it', () => {
  const [, section = ''] = readText('SECURITY.md').split('\n## What holds\n');
  const [, , ...rows] = section.split('\n').filter((line) => line.startsWith('|'));
  expect(rows.length).toBeGreaterThan(10);
  const unproven = rows.filter((line) => {
    const [, , title = '', path = ''] = row.exec(line) ?? [];
    return title === '' || !existsSync(join(ROOT, path)) || !readText(path).includes(title);
  });
  expect(unproven).toEqual([]);
});
