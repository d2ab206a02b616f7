import { Readable } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  backupMeta,
  ListFSM,
  TestCluster,
  type TestNodeOptions,
} from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { Configuration } from '../../configuration.ts';
import type { Observation } from '../../node.ts';
import type { FSM } from '../../ports/fsm.ts';
import type { Meter, MetricLabels } from '../../ports/metrics.ts';
import type { SnapshotSink } from '../../ports/snapshot.ts';

async function startCluster(count: number, options?: () => TestNodeOptions) {
  const cluster = await new TestCluster().start(count, options);
  onTestFinished(() => cluster.close());
  return { cluster, time: cluster.time, leader: await cluster.leader() };
}

/** Copies an instance's methods to a plain object, as a factory function would return it. */
function toPlainObject<T extends object>(instance: T): T {
  const plain: T = Object.create(Object.prototype);
  for (let from = instance; from !== Object.prototype; from = Object.getPrototypeOf(from)) {
    for (const name of Object.getOwnPropertyNames(from)) {
      const method: unknown = Reflect.get(instance, name);
      if (typeof method === 'function') Reflect.set(plain, name, method.bind(instance));
    }
  }
  return plain;
}

/** Replaces every string and reverses every array that is reachable from `value`. */
function overwrite(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  if (Array.isArray(value)) value.reverse();
  for (const [key, field] of Object.entries(value)) {
    if (typeof field === 'string') Object.assign(value, { [key]: 'overwritten' });
    else overwrite(field);
  }
}

describe('the components passed to newRaft', () => {
  it.each<[string, <T extends object>(component: T) => T]>([
    ['frozen instances', (component) => component],
    ['frozen plain objects', toPlainObject],
    ['frozen spread copies', (component) => ({ ...toPlainObject(component) })],
  ])('can be %s', async (_, wrap) => {
    const state = new ListFSM();
    const fsm: FSM = Object.freeze(toPlainObject(state));
    const { cluster, time, leader } = await startCluster(1, () => ({
      fsm,
      store: Object.freeze(wrap(new InmemStore())),
      snaps: Object.freeze(wrap(new InmemSnapshotStore())),
    }));
    Object.freeze(leader.config);
    await time.result(leader.raft.apply(utf8('x')));
    await time.result(leader.raft.snapshot());
    await time.result(leader.stop());

    leader.prepareRestart(fsm);
    Object.assign(leader, { transport: Object.freeze(wrap(leader.transport)) });
    await time.result(leader.start());
    await cluster.leader();
    leader.raft.reloadConfig({ ...leader.raft.reloadableConfig(), trailingLogs: 1 });
    await time.result(leader.raft.apply(utf8('y')));
    expect([state.restores, state.applied]).toEqual([1, ['x', 'y']]);
  });

  it('can be subclasses with private fields, and can be spied on after the start', async () => {
    class CountingStore extends InmemStore {
      #reads = 0;
      get reads(): number {
        return this.#reads;
      }
      override lastIndex(): number {
        this.#reads += 1;
        return super.lastIndex();
      }
    }
    const store = new CountingStore();
    const { time, leader } = await startCluster(1, () => ({ store }));
    const spies = [
      vi.spyOn(store, 'storeLogs'),
      vi.spyOn(leader.fsm, 'apply'),
      vi.spyOn(leader.snaps, 'create'),
      vi.spyOn(leader.raft, 'apply'),
    ];
    await time.result(leader.raft.apply(utf8('x')));
    await time.result(leader.raft.snapshot());
    expect(store.reads).toBeGreaterThan(0);
    for (const spy of spies) expect(spy).toHaveBeenCalled();
  });
});

describe('the sink passed to persist', () => {
  /** Takes a snapshot with `persist`, and returns its size. */
  async function snapshotWith(persist: (sink: SnapshotSink) => Promise<void>) {
    const fsm = { apply() {}, restore() {}, snapshot: () => ({ persist, release() {} }) };
    const { time, leader } = await startCluster(1, () => ({ fsm }));
    await time.result(leader.raft.apply(utf8('x')));
    await time.result(leader.raft.snapshot());
    return (await leader.snaps.list())[0]?.size;
  }

  it('can be wrapped with spread', async () => {
    const size = await snapshotWith(async (sink) => {
      const padded = {
        ...sink,
        write: (chunk: Uint8Array) => sink.write(Uint8Array.of(...chunk, 0)),
      };
      await padded.write(utf8('abc'));
      await padded.close();
    });
    expect(size).toBe(4);
  });

  it('can be spied on', async () => {
    const size = await snapshotWith(async (sink) => {
      const write = vi.spyOn(sink, 'write');
      await sink.write(utf8('abc'));
      expect(write).toHaveBeenCalledOnce();
      expect(sink.write).toBe(write);
    });
    expect(size).toBe(3);
  });
});

describe('the values that a node hands out', () => {
  it('can be cloned, serialized and modified without affecting the node', async () => {
    const { raft } = (await startCluster(3)).leader;
    const read = () => [
      raft.getConfiguration().configuration(),
      raft.leaderWithID(),
      raft.reloadableConfig(),
      raft.stats(),
      raft.status(),
    ];
    const before = structuredClone(read());
    expect(JSON.parse(JSON.stringify(read()))).toEqual(before);
    overwrite(read());
    expect(read()).toEqual(before);
  });

  it('include observations that do not share servers with the configuration', async () => {
    const { cluster, time, leader } = await startCluster(1);
    const observations: Observation[] = [];
    leader.raft.registerObserver({ observe: (one) => void observations.push(one) });
    const joining = cluster.add();
    cluster.connect();
    await joining.start();
    await time.result(leader.raft.addNonvoter(joining.id, joining.address));
    const before = leader.raft.getConfiguration().configuration();

    expect(structuredClone(observations)).toMatchObject([{ data: { peer: { id: 'b' } } }]);
    overwrite(observations);
    expect(leader.raft.getConfiguration().configuration()).toEqual(before);
  });

  it('include a configuration that the snapshot store can modify', async () => {
    class ModifyingStore extends InmemSnapshotStore {
      override create(...args: Parameters<InmemSnapshotStore['create']>) {
        const sink = super.create(...args);
        overwrite(args.find((arg) => arg instanceof Configuration));
        return sink;
      }
    }
    const { time, leader } = await startCluster(1, () => ({ snaps: new ModifyingStore() }));
    const { raft } = leader;
    const before = raft.getConfiguration().configuration();
    await time.result(raft.apply(utf8('x')));
    await time.result(raft.snapshot());
    await time.result(raft.restore(backupMeta(2), Readable.from([utf8('[]')])));
    expect(raft.getConfiguration().configuration()).toEqual(before);
  });

  it('include metric labels that a meter can add to', async () => {
    const recorded: MetricLabels[] = [];
    const record = (_: number, labels: MetricLabels = {}): void =>
      void recorded.push(Object.assign(labels, { region: 'west' }));
    const create = () => ({ add: record, record });
    const meter: Meter = { createCounter: create, createGauge: create, createHistogram: create };
    const { time, leader } = await startCluster(2, () => ({ config: { meter } }));
    await time.result(leader.raft.apply(utf8('x')));
    expect(recorded).toContainEqual({ peer_id: expect.any(String), region: 'west' });
  });
});
