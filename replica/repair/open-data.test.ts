import { expect, it, vi } from 'vitest';
import { silentLogger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { ZERO_TIME } from '../../internal/time/timestamp.ts';
import { defaultConfig } from '../../raft/config.ts';
import { Configuration } from '../../raft/configuration.ts';
import { LogType } from '../../raft/ports/log.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { newInmemSnapshotStore } from '../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../store/inmem-store.ts';
import type { ReplicaStore } from '../options.ts';
import { openData } from './open-data.ts';

function openWith(open: () => Promise<ReplicaStore>) {
  const damagedData = { finishMove: async () => false, moveAside: async () => '' };
  const config = { ...defaultConfig(), localID: 'a' };
  return openData({ damagedData, open, config, isAlone: false, logger: silentLogger });
}

it('a store of another version is not damaged', async () => {
  const error = new RaftError('ERR_STORE_VERSION', 'too new');
  await expect(openWith(() => Promise.reject(error))).rejects.toBe(error);
});

it.each([
  [false, new Error('EACCES')],
  [true, new RaftError('ERR_SNAPSHOT_CORRUPT', 'CRC mismatch')],
  [true, Object.assign(new Error('no state.bin'), { code: 'ENOENT' })],
])('is damaged: %s, if the newer of two snapshots fails with %s', async (isDamaged, error) => {
  const snapshots = newInmemSnapshotStore();
  const configuration = new Configuration();
  const meta = { version: 1, term: 1, peers: new Uint8Array(), configuration, size: 0 } as const;
  const [newer, older] = [9, 5].map((index) => ({
    ...meta,
    id: `${index}`,
    index,
    configurationIndex: 1,
  }));
  Object.assign(snapshots, {
    list: async () => [newer, older],
    async open(id: string) {
      if (id === newer?.id) throw error;
      return { meta: older, reader: (async function* () {})() };
    },
  });
  const { repair } = await openWith(async () => Object.assign(newInmemStore(), { snapshots }));
  expect(repair.damage !== undefined).toBe(isDamaged);
});

it('checks a long log in a few reads of the store', async () => {
  const store = Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
  const entry = { term: 1, type: LogType.LogNoop, data: null, extensions: null };
  const entries = Array.from({ length: 5000 }, (_, at) => ({
    ...entry,
    index: at + 1,
    appendedAt: ZERO_TIME,
  }));
  store.storeLogs(entries);
  store.setUint64(KEY_CURRENT_TERM, 1);
  const getLog = vi.spyOn(store, 'getLog');
  const getLogRange = (first: number, last: number) => entries.slice(first - 1, last);
  const { repair } = await openWith(async () => Object.assign(store, { getLogRange }));
  expect(repair.damage).toBeUndefined();
  expect(getLog.mock.calls.length).toBeLessThan(10);
});
