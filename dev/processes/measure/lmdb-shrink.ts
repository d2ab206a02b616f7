/**
 * Times the shrinking of a running LMDB store in the temporary directory, for full blocks and for
 * the slowest kind, whose blocks are just larger than a page. Flags: `--mib` of kept pages, `--rounds`.
 */
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { LMDBEnvironment } from '../../../store/lmdb/lmdb-environment.ts';
import { LMDBStore } from '../../../store/lmdb/lmdb-store.ts';
import { MAX_BLOCK_BYTES } from '../../../store/lmdb/log-block.ts';
import { fileMiB } from '../../fixtures/store/bloated-lmdb.ts';
import { commands } from '../../fixtures/store/lmdb-blocks.ts';
import { check, parseIntegerFlags, runCheck } from '../command-line.ts';

const ENTRY = new Uint8Array(1000);
/** A busy server's blocks, and those of a server that writes five such entries at a time. */
const BLOCK_BYTES = [MAX_BLOCK_BYTES, 5500];

/** Appends entries until the file has a size. Large writes only make this faster. */
async function growTo(store: LMDBStore, path: string, mib: number): Promise<void> {
  while ((await fileMiB(path)) < mib) {
    const last = store.lastIndex();
    await store.storeLogs(commands(last + 1, last + 1260).map((log) => ({ ...log, data: ENTRY })));
  }
}

async function timeShrink(mib: number, blockBytes: number): Promise<string> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'quorate-shrink-'));
  const environment = await LMDBEnvironment.open(directory.path, 'newLMDBStore');
  await using store = new LMDBStore(environment, blockBytes);
  await growTo(store, directory.path, mib);
  const deleted = store.lastIndex();
  await growTo(store, directory.path, 2 * mib);
  await store.deleteRange(1, deleted);
  const shrink = (await store.measureSpace())?.shrink;
  check(shrink !== undefined, 'the store does not offer to shrink');
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const startMs = performance.now();
  await shrink(Number.POSITIVE_INFINITY);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(2);
  delay.disable();
  const stall = `the event loop waited up to ${Math.round(delay.max / 1e6)} ms`;
  return `${await fileMiB(directory.path)} MiB in ${seconds} s; ${stall}`;
}

await runCheck('LMDB shrink', async () => {
  const { mib, rounds } = parseIntegerFlags({ mib: 250, rounds: 3 });
  for (let round = 0; round < rounds; round += 1) {
    for (const bytes of BLOCK_BYTES)
      console.log(`blocks of up to ${bytes} bytes: ${await timeShrink(mib, bytes)}`);
  }
  return `${rounds} rounds`;
});
