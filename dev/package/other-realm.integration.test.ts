// Jest runs a test and its dependencies in a node:vm context. Objects created by Node itself, such
// as an ENOENT error or the result of `structuredClone`, belong to the outer realm.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { createContext, runInContext } from 'node:vm';
import { build } from 'esbuild';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { ROOT } from '../root.ts';

const PROGRAM = `
  import { readFileSync } from 'node:fs';
  import { silentLogger } from './internal/log/logger.ts';
  import { replicatedMap, startReplica } from './addons/replica/index.ts';

  const kept = structuredClone(new Map([['a', 1]]));
  const other = {
    apply(command) {
      if (command === 'map') return kept;
      try {
        readFileSync('no such file');
      } catch (error) {
        return error;
      }
    },
    snapshot: () => [],
    restore() {},
  };

  export async function use(data) {
    const map = replicatedMap();
    const peers = { a: '127.0.0.1:0' };
    const config = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
    const options = { machine: map, machines: { other }, config, logger: silentLogger };
    const replica = await startReplica({ cluster: 'c', id: 'a', peers, data, ...options });
    try {
      await replica.init();
      const value = structuredClone({ at: new Date(5), bytes: Uint8Array.of(1), list: [{}] });
      await replica.apply({ set: ['x', value] });
      const copy = await replica.machines.other.apply('map');
      const code = await replica.machines.other.apply('fail').then(() => 'none', (error) => error.code);
      return { value: map.get('x'), copy: [...copy], isShared: copy === kept, code };
    } finally {
      await replica.close();
    }
  }`;

/** Mimics Jest: fresh built-ins, except for `Uint8Array`, `ArrayBuffer` and Node's globals. */
function createJestContext(): object {
  const context = createContext();
  const inner = runInContext('globalThis', context);
  for (const name of Object.getOwnPropertyNames(globalThis)) {
    // Node.js 25 and later print a warning when this global is read.
    if (name === 'localStorage') continue;
    const isShared = !(name in inner) || name === 'Uint8Array' || name === 'ArrayBuffer';
    if (isShared) inner[name] = Reflect.get(globalThis, name);
  }
  inner.global = inner;
  return context;
}

it('runs a replica in a vm context and accepts values and errors from the outer realm', async () => {
  const { outputFiles } = await build({
    stdin: { contents: PROGRAM, resolveDir: ROOT },
    bundle: true,
    write: false,
    platform: 'node',
    format: 'cjs',
    external: ['lmdb', 'piscina', 'pino'],
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(join(ROOT, 'dist/index.js')).href) },
  });
  const source = `(module, require) => {${outputFiles[0]?.text}\nreturn module.exports; }`;
  const { use } = runInContext(source, createJestContext())({}, createRequire(import.meta.url));
  expect(await use(join(await temporaryDirectory(onTestFinished), 'a'))).toEqual({
    value: { at: new Date(5), bytes: Uint8Array.of(1), list: [{}] },
    copy: [['a', 1]],
    isShared: false,
    code: 'ENOENT',
  });
});
