import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { voters } from '../../../dev/fixtures/core.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { setUp } from '../../../dev/fixtures/startup.ts';
import { defaultConfig, getConfiguration, recoverCluster } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { nodeFileSystem } from '../../../internal/files/node-file-system.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { FileSnapshotStore } from '../../../snapshot/file/file-snapshot-store.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { LogType } from '../../ports/log.ts';
import { KEY_CURRENT_TERM } from '../../ports/stable.ts';
import { readInitialState } from '../../runtime/startup/startup.ts';

/** Stores snapshots at `indexes`, and denies access to one file of the newest. */
async function withDeniedFile(name: string, indexes: readonly number[]) {
  const directory = await temporaryDirectory(onTestFinished);
  let denied = '';
  async function open(path: string) {
    if (path !== denied) return nodeFileSystem.open(path);
    throw Object.assign(new Error(`EACCES: permission denied, open '${path}'`), { code: 'EACCES' });
  }
  const init = { fileSystem: { ...nodeFileSystem, open }, logger: silentLogger };
  const snaps = await FileSnapshotStore.open(directory, 2, init);
  const [, trans] = newInmemTransport('a');
  let newest = '';
  for (const index of indexes) {
    const sink = await snaps.create(1, index, 2, voters('a'), 1, trans);
    await sink.write(utf8('[]'));
    await sink.close();
    newest = sink.id();
  }
  denied = join(directory, 'snapshots', newest, name);
  const store = newInmemStore();
  await store.setUint64(KEY_CURRENT_TERM, 2);
  const message = expect.stringContaining(`EACCES: permission denied, open '${denied}'`);
  return { snaps, trans, store, refusal: { code: 'ERR_SNAPSHOT_PATH', message } };
}

const conf = { ...defaultConfig(), localID: 'a', logger: silentLogger };

it.each([
  ['meta.json', [10]],
  ['meta.json', [5, 10]],
  ['state.bin', [10]],
  ['state.bin', [5, 10]],
])('names the permission error for %s with snapshots at %j', async (name, indexes) => {
  const { snaps, trans, store, refusal } = await withDeniedFile(name, indexes);
  const { read, sources } = setUp({ term: 2, snaps });
  await expect(read()).rejects.toMatchObject(refusal);
  const recovery = recoverCluster(conf, sources.fsm, store, store, snaps, trans, voters('a'));
  await expect(recovery).rejects.toMatchObject(refusal);
});

it('names the permission error in getConfiguration', async () => {
  const { snaps, trans, store, refusal } = await withDeniedFile('meta.json', [10]);
  const { fsm } = setUp({ term: 2, snaps }).sources;
  const reading = getConfiguration(conf, fsm, store, store, snaps, trans);
  await expect(reading).rejects.toMatchObject(refusal);
});

it('starts from an older snapshot if the log covers the one that it may not read', async () => {
  const { snaps, store } = await withDeniedFile('meta.json', [5, 6]);
  const empty = { data: null, extensions: null, appendedAt: ZERO_TIME };
  await store.storeLog({ index: 6, term: 2, type: LogType.LogNoop, ...empty });
  const { sources } = setUp({ term: 2, snaps });
  const state = await readInitialState({ ...sources, logs: store, stable: store });
  expect(state.snapshotIndex).toBe(5);
});
