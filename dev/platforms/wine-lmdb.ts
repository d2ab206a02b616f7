/**
 * Loaded before the service under Wine, where LMDB cannot map more than its file has. Each new file
 * begins as an empty database with room for the whole run, so LMDB never has to grow it.
 */
import { copyFileSync, existsSync, mkdirSync, statSync, truncateSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';

const FILE_BYTES = 64 << 20;

const require = createRequire(import.meta.url);
const { open } = require('lmdb');
/** lmdb keeps its `open` here, and its ES module calls what it finds. */
const addon = require('@lmdb/lmdb-win32-x64/node.napi.node');

addon.open = function openWithRoom(options: { path: string; noSubdir: boolean }): unknown {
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
    addon.open = openWithRoom;
  }
};
