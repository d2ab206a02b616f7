/** The entry point of the thread that verifies snapshot files. */
import { nodeFileSystem } from '../../internal/files/node-file-system.ts';
import { checksumOf as crcOf } from './file-snapshot-reader.ts';
import type { FileWorkers } from './state-file.ts';

export const checksumOf: FileWorkers['checksumOf'] = async (path) => {
  const file = await nodeFileSystem.open(path);
  try {
    return { sizeBytes: await file.size(), crc: await crcOf(file) };
  } finally {
    await file.close();
  }
};
