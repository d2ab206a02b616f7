/**
 * Preloaded under Wine, where LMDB cannot map beyond the end of its file. Each new database is
 * preallocated with enough space for the whole run, so LMDB never has to grow it.
 */
import { copyFileSync, existsSync, mkdirSync, statSync, truncateSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import process from 'node:process';

// Only an unsupported Node.js runs under Wine. It still exercises the code for Windows.
Object.defineProperty(process.versions, 'node', { value: '99.0.0' });

const FILE_BYTES = 64 << 20;

const require = createRequire(import.meta.url);
const { open } = require('lmdb');
/** lmdb stores its `open` on the addon, and its ES module delegates to that property. */
const addon = require('@lmdb/lmdb-win32-x64/node.napi.node');

addon.open = function openPreallocated(options: { path: string; noSubdir: boolean }): unknown {
  const file = options.noSubdir ? options.path : `${options.path}/data.mdb`;
  if (!existsSync(file) || statSync(file).size === 0) {
    mkdirSync(dirname(file), { recursive: true });
    copyFileSync('empty.mdb', file);
    truncateSync(file, FILE_BYTES);
  }
  addon.open = undefined;
  try {
    return open({ ...options, mapSize: FILE_BYTES, remapChunks: true });
  } finally {
    addon.open = openPreallocated;
  }
};
