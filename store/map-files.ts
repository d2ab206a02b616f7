/** The names in the directory of a `durableMap`, which a reset also has to know. */
import { readdir } from 'node:fs/promises';
import { nullIfMissing } from './data-files.ts';

/** LMDB keeps a second file beside each, whose name has this ending. */
export const LOCK_ENDING = '-lock';
const MAP_FILE = /^map-([1-9]\d{0,14})\.mdb(-lock)?$/;

/** The file with the highest number has the entries. */
export function mapFileName(number: number): string {
  return `map-${number}.mdb`;
}

/** A file of entries, or its lock file. */
export interface MapFile {
  readonly name: string;
  readonly number: number;
  readonly isLock: boolean;
}

/** The files of a map, the oldest first; none if the directory does not exist. */
export async function mapFilesIn(directory: string): Promise<MapFile[]> {
  const files: MapFile[] = [];
  for (const name of (await readdir(directory).catch(nullIfMissing)) ?? []) {
    const [, number, lock] = MAP_FILE.exec(name) ?? [];
    if (number !== undefined)
      files.push({ name, number: Number(number), isLock: lock !== undefined });
  }
  return files.sort((a, b) => a.number - b.number);
}

/** The number of the file that has the entries; 0 if there is no map. */
export async function newestMapFile(directory: string): Promise<number> {
  return (await mapFilesIn(directory)).findLast(({ isLock }) => !isLock)?.number ?? 0;
}
