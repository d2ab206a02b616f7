import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { getHeapStatistics } from 'node:v8';
import { expect, it, vi } from 'vitest';

const FLAG = '--external-memory-accounted-in-global-limit';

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

it('sets the flag once and disables fillYoungHeap on Node.js 24', async () => {
  const expected = { results: [true, true], flags: [FLAG], fillsYoungHeap: false };
  expect(await tuneOn({ node: '24.0.0' })).toEqual(expected);
});

it.each([
  ['Node.js 22', { node: '22.12.0' }],
  ['an unknown Node.js release', { node: '99.0.0' }],
  ['Bun', { node: '24.3.0', bun: '1.3.0' }],
  ['Deno', { node: '24.2.0', deno: '2.5.0' }],
  ['a browser', undefined],
])('does nothing on %s', async (_, versions) => {
  const expected = { results: [false, false], flags: [], fillsYoungHeap: true };
  expect(await tuneOn(versions)).toEqual(expected);
});

it('sets the flag if and only if the running V8 has it', async () => {
  const options = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' });
  const { flags } = await tuneOn(process.versions);
  expect(flags.includes(FLAG)).toBe(options.includes(FLAG));
});

it.each([
  ['Node.js 22', { node: '22.12.0' }, [false, true]],
  ['Node.js 24', { node: '24.0.0' }, [true, true]],
  ['a browser', undefined, [true, true]],
])('allocates garbage only for the commands that gain on %s', async (_, versions, expected) => {
  const fills = [];
  for (const size of [4096, 65_536]) {
    vi.resetModules();
    vi.doMock('./is-node-js.ts', () => ({ isNodeJS: () => versions !== undefined }));
    const faked = { ...process.versions, ...versions };
    const node = vi.spyOn(process, 'versions', 'get').mockReturnValue(faked);
    const [gc, slab] = [await import('./gc.ts'), await import('./slab.ts')];
    node.mockRestore();
    vi.doUnmock('./is-node-js.ts');
    slab.copyEntryData(new Uint8Array(size));
    fills.push(gc.filler.length > 0);
  }
  expect(fills).toEqual(expected);
});

it.each([
  ['22.12.0', [1, 1, 1]],
  ['24.0.0', [1, 3, 1]],
  ['26.0.0', [1, 1, 1]],
])('adds garbage for a large heap only if that gains on Node.js %s', async (node, expected) => {
  const freshCopy = `./gc.ts?${crypto.randomUUID()}`;
  const gc: typeof import('./gc.ts') = await import(freshCopy);
  const oldSpace = { space_name: 'old_space', space_used_size: 0 };
  const v8 = { getHeapSpaceStatistics: () => [oldSpace] };
  /** Returns the number of arrays allocated for 4 KiB, once the heap has been measured again. */
  const countArrays = (heapMiB: number): number => {
    oldSpace.space_used_size = heapMiB << 20;
    vi.stubGlobal('process', { versions: { node }, getBuiltinModule: () => v8 });
    gc.fillYoungHeap(17 << 20);
    const slice = vi.spyOn(Array.prototype, 'slice');
    gc.fillYoungHeap(4096);
    const arrays = slice.mock.calls.length;
    slice.mockRestore();
    vi.unstubAllGlobals();
    return arrays;
  };
  expect([countArrays(20), countArrays(400), countArrays(20)]).toEqual(expected);
});
