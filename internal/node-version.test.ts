import { readFileSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { checkNodeVersion, OLDEST_NODE } from './node-version.ts';

function checkOn(versions: object | undefined, tag = 'process'): void {
  vi.stubGlobal(
    'process',
    versions && { versions, getBuiltinModule() {}, [Symbol.toStringTag]: tag },
  );
  try {
    checkNodeVersion();
  } finally {
    vi.unstubAllGlobals();
  }
}

it.each(['20.20.2', '24.24.1', '26.2.0', '26.9.9', '26.12.0'])('refuses Node.js %s', (node) => {
  expect(() => checkOn({ node })).toThrow(`(26.12.1 or later), but this is Node.js ${node}:`);
});

it.each<[object | undefined, string?]>([
  [{ node: '26.12.1' }],
  [{ node: '26.13.0' }],
  [{ node: '26.100.0' }],
  [{ node: '27.0.0-nightly20270101abcdef' }],
  [{ node: '24.3.0', bun: '1.3.11' }],
  [{ node: '24.2.0', deno: '2.8.0' }],
  [{ node: '24.2.0', electron: '39.0.0' }],
  [{ node: '22.14.0' }, 'Object'],
  [undefined],
])('accepts %j', (versions, tag) => {
  expect(() => checkOn(versions, tag)).not.toThrow();
});

it('requires the version that package.json declares and CI tests', () => {
  expect(JSON.parse(readFileSync('package.json', 'utf8')).engines.node).toBe(`>=${OLDEST_NODE}`);
  expect(readFileSync('.ci/nightly', 'utf8')).toContain(`use_node ${OLDEST_NODE} `);
});
