import { execFile } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { crc32 } from '../../../internal/checksum/crc32.ts';
import {
  KEY_CURRENT_TERM,
  KEY_LAST_VOTE_CANDIDATE,
  KEY_LAST_VOTE_TERM,
} from '../../../raft/ports/stable.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { ROOT } from '../../root.ts';

/** The Go program that writes and reads directories with hashicorp's stores. */
export const STORES = join(ROOT, 'dev/interop/go/bin/stores');
/** The `quorate` CLI. */
export const QUORATE = join(ROOT, 'dist/bundle/addons/cli/main.js');

const execute = promisify(execFile);

/** Runs {@link STORES} and returns its output lines. */
export async function goStores(...args: readonly string[]): Promise<string[]> {
  const { stdout } = await execute(STORES, args, { maxBuffer: 1 << 28 });
  return stdout.trimEnd().split('\n');
}

/** Runs Node.js. Rejects with `code` and `stderr` on a non-zero exit. */
export function node(...args: readonly string[]): Promise<{ stdout: string }> {
  return execute(process.execPath, args);
}

function describe(bytes: Uint8Array | null): string {
  return bytes === null ? 'nil' : `${bytes.length}:${crc32(bytes)}`;
}

/** Dumps a quorate data directory in the format of `stores dump`. */
export async function dump(directory: string): Promise<string[]> {
  const store = await newLMDBStore({ path: join(directory, 'raft') });
  const terms = [KEY_CURRENT_TERM, KEY_LAST_VOTE_TERM].map((key) => store.getUint64(key));
  const lines = [[...terms, Buffer.from(store.get(KEY_LAST_VOTE_CANDIDATE))].join(' ')];
  for (let next = store.firstIndex(); next > 0 && next <= store.lastIndex();) {
    for (const log of await store.getLogRange(next, store.lastIndex(), 1 << 20)) {
      const { index, term, type, data, extensions, appendedAt } = log;
      const time = [appendedAt.unixSeconds, appendedAt.nanoseconds];
      lines.push([index, term, type, describe(data), describe(extensions), ...time].join(' '));
      next = index + 1;
    }
  }
  await store.close();
  return lines;
}
