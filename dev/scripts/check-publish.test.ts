import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const script = fileURLToPath(new URL('check-publish.mjs', import.meta.url));

it.each([
  [{}, 1, /^npm publish is refused: package\.json has no "repository", .*\n$/],
  [{ repository: 'github:owner/name' }, 0, /^$/],
])('a package.json of %j ends npm publish with %i', (fields, status, text) => {
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-publish-'));
  try {
    writeFileSync(path.join(cwd, 'package.json'), JSON.stringify(fields));
    const run = spawnSync(process.execPath, [script], { cwd, encoding: 'utf8' });
    expect(run.status).toBe(status);
    expect(run.stderr).toMatch(text);
  } finally {
    rmSync(cwd, { recursive: true });
  }
});
