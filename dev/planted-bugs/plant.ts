import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { hasMethod } from '../../internal/has-method.ts';
import { ROOT } from '../root.ts';
import type { runSimulation } from '../sim/raft/simulator.ts';
import type { Edit } from './mutant.ts';

/** Where a file of the repository is. */
export function sourcePath(file: string): string {
  return resolve(ROOT, file);
}

/** A simulator whose nodes have a bug. */
export interface PlantedSimulator {
  readonly runSimulation: typeof runSimulation;
}

/** The edits of each file, by its full path. */
function byPath(edits: readonly Edit[]): Map<string, Edit[]> {
  const found = new Map<string, Edit[]>();
  for (const edit of edits) {
    const path = sourcePath(edit.file);
    found.set(path, [...(found.get(path) ?? []), edit]);
  }
  return found;
}

/** Applies an edit; fails when its text is not there exactly once. */
export function applyEdit(source: string, { file, find, replace }: Edit): string {
  const times = source.split(find).length - 1;
  if (times !== 1) throw new Error(`${file} has the text to replace ${times} times: ${find}`);
  return source.replace(find, () => replace);
}

/** Applies the edits while the bundle is made; fails when one of the files is no part of it. */
function patch(edits: readonly Edit[], whole: string): Plugin {
  return {
    name: 'plant',
    setup({ onLoad, onEnd }) {
      const waiting = byPath(edits);
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const own = waiting.get(path);
        if (own === undefined) return undefined;
        waiting.delete(path);
        return { contents: own.reduce(applyEdit, await readFile(path, 'utf8')), loader: 'ts' };
      });
      onEnd(({ errors }) => {
        const [missing] = waiting.keys();
        if (missing === undefined || errors.length > 0) return undefined;
        return { errors: [{ text: `${missing} is no part of ${whole}` }] };
      });
    },
  };
}

function isSimulator(module: unknown): module is PlantedSimulator {
  return hasMethod(module, 'runSimulation');
}

/** Builds a program for Node with some edits in it; packages are found from `outfile`. */
export async function buildPlanted(
  entryPoint: string,
  outfile: string,
  edits: readonly Edit[],
): Promise<void> {
  await build({
    absWorkingDir: ROOT,
    entryPoints: [entryPoint],
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    logLevel: 'silent',
    outfile,
    plugins: [patch(edits, entryPoint)],
  });
}

/** Builds the simulator with some edits in it, and loads it beside the one without. */
export function plant(edits: readonly Edit[]): Promise<PlantedSimulator> {
  return plantIn('dev/sim/raft/simulator.ts', edits, isSimulator);
}

/**
 * Builds a module with some edits in it, and loads it beside the one without.
 *
 * @param isWhole true for a module that has what the caller wants of it
 */
export async function plantIn<T>(
  entryPoint: string,
  edits: readonly Edit[],
  isWhole: (module: unknown) => module is T,
): Promise<T> {
  // Below the repository, where the packages are found.
  const cache = sourcePath('node_modules/.cache');
  await mkdir(cache, { recursive: true });
  const folder = await mkdtemp(join(cache, 'quorate-mutant-'));
  try {
    const outfile = join(folder, 'planted.mjs');
    await buildPlanted(entryPoint, outfile, edits);
    const module: unknown = await import(/* @vite-ignore */ pathToFileURL(outfile).href);
    if (isWhole(module)) return module;
    throw new Error(`the bundle of ${entryPoint} does not export what it should`);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
