import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { getHeapStatistics } from 'node:v8';
import { expect, it, vi } from 'vitest';

const FLAG = '--external-memory-accounted-in-global-limit';
const GROWTH_FLAG = '--external-memory-max-growing-factor';

/** Calls `tuneGC()` twice in a fresh copy of the module, without changing this process's flags. */
async function tuneOn(versions: object | undefined) {
  const freshCopy = `./gc.ts?${crypto.randomUUID()}`;
  const gc: typeof import('./gc.ts') = await import(freshCopy);
  const flags: string[] = [];
  const v8 = { setFlagsFromString: (flag: string) => flags.push(flag), getHeapStatistics };
  vi.stubGlobal('process', versions && { versions, getBuiltinModule: () => v8 });
  const results = [gc.tuneGC(), gc.tuneGC()];
  vi.unstubAllGlobals();
  gc.fillYoungHeap(4096);
  return { results, flags, fillsYoungHeap: gc.filler.length > 0 };
}

it('sets the flag once and disables fillYoungHeap on Node.js 26', async () => {
  const flags = [FLAG, `${GROWTH_FLAG}=2`];
  const expected = { results: [true, true], flags, fillsYoungHeap: false };
  expect(await tuneOn({ node: '26.0.0' })).toEqual(expected);
});

it.each([
  ['an unknown Node.js release', { node: '99.0.0' }],
  ['Bun', { node: '26.3.0', bun: '1.3.0' }],
  ['Deno', { node: '26.2.0', deno: '2.5.0' }],
  ['a browser', undefined],
])('does nothing on %s', async (_, versions) => {
  const expected = { results: [false, false], flags: [], fillsYoungHeap: true };
  expect(await tuneOn(versions)).toEqual(expected);
});

it('sets the flag if and only if the running V8 has it', async () => {
  const options = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' });
  const { flags } = await tuneOn(process.versions);
  expect(flags.includes(FLAG)).toBe(options.includes(FLAG));
  expect(flags.includes(`${GROWTH_FLAG}=2`)).toBe(options.includes(GROWTH_FLAG));
});

it.each([4096, 65_536])('allocates garbage for a command of %i bytes', async (size) => {
  vi.resetModules();
  const [gc, slab] = [await import('./gc.ts'), await import('./slab.ts')];
  slab.copyEntryData(new Uint8Array(size));
  expect(gc.filler.length).toBeGreaterThan(0);
});
