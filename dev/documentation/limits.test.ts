import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { LIMIT_CASES } from '../fixtures/limits.ts';

it('has a test case for each command and argument limit in docs/reference/limits.md', () => {
  const page = readFileSync(new URL('../../docs/reference/limits.md', import.meta.url), 'utf8');
  const [, section = ''] = /## Command and argument limits\n([\s\S]*?)\n## /.exec(page) ?? [];
  const names = [...section.matchAll(/^\| (?!Input|---)(.*?) \|/gm)].map(([, name]) => name);
  expect(names).toEqual(Object.keys(LIMIT_CASES));
});
