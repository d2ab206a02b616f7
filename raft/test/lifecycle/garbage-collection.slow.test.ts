import { expect, it } from 'vitest';
import { areCollected } from '../../../dev/processes/peer/memory.ts';
import { defaultConfig, type FSM, newRaft, silentLogger } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { withSnapshotWorker } from '../../../worker/with-snapshot-worker.ts';
import { newWorkerFSM } from '../../../worker/worker-fsm.ts';
import { Configuration } from '../../configuration.ts';

const MODULE = `data:text/javascript,export default () => ({
  apply() {},
  snapshot: () => ({ persist: (sink) => sink.close(), release() {} }),
  async restore() {},
})`;
const TIMEOUTS = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };

const inlineFSM = async (): Promise<FSM> => ({
  apply() {},
  snapshot: () => ({ persist: (sink) => sink.close(), release() {} }),
  async restore() {},
});

/** Runs a node until it has applied a command and taken a snapshot. */
async function runAndStop(newFSM: () => Promise<FSM>): Promise<WeakRef<object>[]> {
  const fsm = await newFSM();
  const store = newInmemStore();
  const config = { ...defaultConfig(), ...TIMEOUTS, localID: 'a', logger: silentLogger };
  const [, transport] = newInmemTransport('a');
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  await raft.bootstrapCluster(new Configuration([{ id: 'a', address: 'a' }]));
  await raft.leaderCh().receive();
  await raft.apply(new Uint8Array(1));
  await raft.snapshot();
  await raft.shutdown();
  return [raft, fsm, store].map((part) => new WeakRef(part));
}

it.each<[string, () => Promise<FSM>]>([
  ['an inline FSM', inlineFSM],
  ['a snapshot worker', () => withSnapshotWorker(MODULE)],
  ['a worker FSM', () => newWorkerFSM(MODULE)],
])('frees a stopped node with %s', async (_name, newFSM) => {
  expect(await areCollected(await runAndStop(newFSM))).toEqual([true, true, true]);
});
