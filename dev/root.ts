import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

function packageAbove(path: string): string {
  const folder = dirname(path);
  if (folder === path) throw new Error(`expected a package.json above ${import.meta.url}`);
  return existsSync(join(folder, 'package.json')) ? folder : packageAbove(folder);
}

/** The repository, whether this file runs as a source, from `dist/` or in a bundle. */
export const ROOT = packageAbove(fileURLToPath(import.meta.url));
