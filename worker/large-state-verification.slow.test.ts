import { json } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { defaultConfig, type FSM, newRaft, silentLogger } from '../index.ts';
import { utf8 } from '../internal/bytes.ts';
import { newInmemSnapshotStore } from '../snapshot/index.ts';
import { newInmemStore } from '../store/index.ts';
import { newInmemTransport } from '../transport/index.ts';
import { withSnapshotWorker } from './index.ts';

/** The test sets `digits` on the main thread only, as a main module that configures a library does. */
const MODULE = `data:text/javascript,${encodeURIComponent(`
  export default () => ({
    digits: 0,
    balance: '',
    apply({ data }) { this.balance = Number(Buffer.from(data)).toFixed(this.digits); },
    snapshot() {
      const bytes = Buffer.from(JSON.stringify(this.balance) + ' '.repeat(5_000_000));
      return { persist: async (sink) => void (await sink.write(bytes)), release() {} };
    },
    async restore(reader) { for await (const _ of reader); },
  });`)}`;

it.each([
  [{}, 2, '10.49', 'ERR_SNAPSHOT_WORKER'],
  [{}, 0, '10', undefined],
  [{ verifyLargeState: false }, 2, '10', undefined],
])('with %o and %i digits on the main thread, stores %s', async (options, digits, stored, code) => {
  const fsm = await withSnapshotWorker<FSM & { digits: number }>(MODULE, null, options);
  fsm.digits = digits;
  const store = newInmemStore();
  const snaps = newInmemSnapshotStore();
  const timeouts = { heartbeatTimeout: 20, leaderLeaseTimeout: 20 };
  const config = { ...defaultConfig(), ...timeouts, localID: 'a', logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, snaps, newInmemTransport('a')[1]);
  onTestFinished(async () => void (await raft.shutdown()));
  await raft.bootstrapCluster({ servers: [{ id: 'a', address: 'a' }] });
  for await (const isLeader of raft.leaderCh()) if (isLeader) break;

  await raft.apply(utf8('10.49'));
  const snapshot = raft.snapshot();
  await snapshot;

  expect(await json((await snapshot.open()).reader)).toBe(stored);
  expect(raft.status().snapshotWorkerFailure?.code).toBe(code);
});
