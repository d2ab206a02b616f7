import { expect, it, onTestFinished } from 'vitest';
import { defaultConfig, type FSM, newRaft, silentLogger } from '../../index.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { newWorkerFSM, withSnapshotWorker } from '../../worker/index.ts';
import { serveCluster } from './index.ts';

const MODULE = `data:text/javascript,${encodeURIComponent(`
  export default () => ({
    sum: 0,
    apply({ data: [addend] }) {
      if (addend === 0) return Object.assign(new Error('nothing to add'), { code: 'ZERO' });
      return { sum: (this.sum += addend) };
    },
    snapshot() {
      const state = Uint8Array.of(this.sum);
      return { persist: (sink) => sink.write(state).then(() => sink.close()), release() {} };
    },
    async restore(reader) {
      for await (const [sum] of reader) this.sum = sum;
    },
    read() { return this.sum; },
  });`)}`;

async function start(localID: string, fsm: FSM) {
  const store = newInmemStore();
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
  const config = { ...defaultConfig(), localID, trailingLogs: 0, logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  return { raft, cluster: serveCluster(raft), address: transport.localAddr() };
}

const KINDS = {
  async newWorkerFSM() {
    const fsm = await newWorkerFSM(MODULE);
    return { fsm, read: () => fsm.call('read') };
  },
  async withSnapshotWorker() {
    const fsm = await withSnapshotWorker<FSM & { read(): number }>(MODULE);
    return { fsm, read: async () => fsm.read() };
  },
};

it.each(Object.entries(KINDS))('joins, writes and reads with %s', async (_, create) => {
  const [first, second] = [await create(), await create()];
  const [a, b] = [await start('a', first.fsm), await start('b', second.fsm)];
  await a.cluster.init([b.address], 0);
  expect(await a.cluster.apply(Uint8Array.of(1), 0)).toEqual({ sum: 1 });
  await a.raft.snapshot();
  await b.cluster.join([a.address], { nonvoter: true });
  expect(await b.cluster.apply(Uint8Array.of(2), 0)).toEqual({ sum: 3 });
  expect(await b.cluster.apply(Uint8Array.of(0), 0)).toMatchObject({ message: 'nothing to add' });
  await b.cluster.readIndex(0);
  expect(await second.read()).toBe(3);
});
